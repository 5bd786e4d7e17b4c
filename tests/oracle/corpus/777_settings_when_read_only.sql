-- The rule that stands for SET keeps the privileges of the UPDATE, so it counts as a write.
BEGIN READ ONLY;
UPDATE pg_settings SET setting = '5MB' WHERE name = 'work_mem';
ROLLBACK;
