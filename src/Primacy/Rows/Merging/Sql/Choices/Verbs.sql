-- The words with which a decision begins. "primacy recover" reads this list, too.
--   subject  what its names must be
--   anchor   what may follow "at": the "fork" of one loss, or the "time" of a commit
--   usage    its line in a draft; null if people only copy it from a question
CREATE TEMP VIEW merge_verbs (verb, subject, anchor, usage) AS VALUES
    ('reference', 'non-binary column', NULL, 'TABLE.COLUMN... TABLE.KEY [when COLUMN = VALUE] [after PREFIX]'),
    ('plain', 'column', NULL, 'TABLE.COLUMN... [when COLUMN = VALUE] [after PREFIX]: is not a reference'),
    ('sequence', 'column', NULL, 'TABLE.COLUMN... SEQUENCE|none: the client draws these keys from the sequence'),
    ('add', 'numeric column', NULL, 'TABLE.COLUMN...: the changes of both sides are added'),
    ('sum', 'numeric column', NULL, 'TABLE.COLUMN +|- CHILD.AMOUNT|1 where CHILD.LINK = TABLE.KEY: a checked add'),
    ('signed', 'column', NULL, 'TABLE.COLUMN...: this sum may fall below zero'),
    ('nolimit', 'column', NULL, 'TABLE.COLUMN...: a sum in its row may exceed it'),
    ('later', 'column', NULL, 'TABLE.COLUMN by SECONDS: of two renewals by this time, the later one wins'),
    ('decline', 'table or column', NULL, 'TABLE[.COLUMN]...: gets no proposal to add, renew or skip'),
    ('greatest', 'column of numbers, times or texts', 'fork', 'TABLE.COLUMN... [at FORK]: the greater value wins'),
    ('kept', 'column', 'fork', 'TABLE.COLUMN... [at FORK]: the value of the current primary wins'),
    ('loser', 'column', 'fork', 'TABLE.COLUMN... [at FORK]: the lost value wins'),
    ('repeated', 'table or column', 'fork', 'TABLE[.COLUMN]... [at FORK]: the same change is the same work'),
    ('independent', 'table or column', 'fork', 'TABLE[.COLUMN]... [at FORK]: the same change is other work'),
    ('overwrite', 'column', NULL, 'TABLE.COLUMN...: a new value does not build on the former one'),
    ('interim', 'table or column', 'fork', 'TABLE[.COLUMN]... [at FORK]: may return although it was taken back'),
    ('verbatim', 'column', 'fork', 'TABLE.COLUMN... [at FORK]: gets the lost values despite a conversion'),
    ('consumer', 'slot', 'fork', 'SLOT... [at FORK]: may receive the merged rows'),
    ('into', 'table', NULL, 'TABLE...: gets the rows of a table that may have been replaced'),
    ('omit', 'table', NULL, 'TABLE...: is not merged'),
    ('migrations', 'table', NULL, 'TABLE...: records migrations'),
    ('review', 'transaction', 'time', NULL),
    ('skip', 'transaction', 'time', NULL),
    ('same', 'transaction', 'time', NULL),
    ('wait', 'transaction', 'time', NULL),
    ('distinct', 'transaction', 'time', NULL),
    ('redone', 'transaction', 'time', NULL),
    ('unrelated', 'transaction', 'time', NULL);

CREATE TEMP VIEW merge_transaction_verbs AS SELECT verb FROM merge_verbs WHERE subject = 'transaction';

-- The decisions about a value that both sides have changed. A column can have only one of them.
CREATE FUNCTION value_rules() RETURNS text[] IMMUTABLE LANGUAGE sql AS $$
    SELECT '{add,greatest,kept,loser}'::text[]
$$;
