-- Values that are no numbers, where a time is expected.
select pg_sleep('NaN'), pg_sleep('-Infinity');
