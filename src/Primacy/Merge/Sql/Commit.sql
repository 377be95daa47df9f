-- Writers still wait, and each dropped object would search all cached plans.
DISCARD PLANS;
DROP SCHEMA primacy_merge_run CASCADE;
DISCARD TEMP;
COMMIT;
