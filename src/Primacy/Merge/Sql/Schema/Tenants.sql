-- Two schemas that both have both tables are copies, as those of tenants are. A value in one of them does not refer to
-- a row of the other. Without this rule, each tenant's key 41 would match that of every other tenant.

-- A "scope" is the tables of one schema that have namesakes in the same schemas. "reach" are the scopes of the tables
-- that a value may refer to.
CREATE TEMP TABLE merge_scopes (root regclass PRIMARY KEY, scope int, reach int[]);

CREATE PROCEDURE find_scopes() LANGUAGE sql AS $$
    WITH families AS (
        SELECT name, array_agg(schema ORDER BY schema) AS family FROM catalog_tables WHERE NOT is_partition GROUP BY 1),
    tables AS MATERIALIZED (
        SELECT rel, schema, family, dense_rank() OVER (ORDER BY schema, family)::int AS scope
          FROM catalog_tables JOIN families USING (name) WHERE rel IN (SELECT root FROM merge_tables)),
    scopes AS MATERIALIZED (SELECT DISTINCT scope, schema, family FROM tables),
    reaches AS MATERIALIZED (
        SELECT own.scope, array_agg(other.scope) AS reach FROM scopes AS own, scopes AS other
         WHERE own.schema = other.schema OR own.schema <> ALL (other.family) OR other.schema <> ALL (own.family)
         GROUP BY 1)
    INSERT INTO merge_scopes SELECT rel, scope, reach FROM tables JOIN reaches USING (scope)
$$;
