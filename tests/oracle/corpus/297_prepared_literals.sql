-- A prepared statement reads its literals of dates and times once.
create table t (at timestamptz primary key);
insert into t values ('2020-01-02 03:00+00');
prepare zoned as select timestamptz '2020-01-02 03:00', timetz '03:00', '{2020-01-02}'::timestamptz[], '[2020-01-02,)'::tstzrange, '2020-01-02 03:00:00.6'::timestamptz(0);
prepare ordered as select date '01/02/2020', timestamp '01/02/2020 03:00', interval '-1 2:00';
prepare found as select count(*) from t where at = '2020-01-02 03:00';
prepare added as insert into t values ('2020-01-03') returning at;
prepare converted as select '2020-01-02 03:00'::text::timestamptz, timestamp '2020-01-02 03:00'::timestamptz;
prepare given (timestamptz) as select $1;
prepare earlier as select timestamptz 'now' < now();
set timezone = 'Asia/Tokyo';
set datestyle = 'ISO, DMY';
set intervalstyle = sql_standard;
execute zoned;
execute ordered;
execute found;
execute added;
execute earlier;
-- The bounds of ranges are read by the settings too, and once for a stored expression.
select '[2020-01-02,)'::tstzrange, '{[01/02/2020,)}'::datemultirange, '{"[13/02/2020,)"}'::tsrange[], '[today,)'::daterange @> current_date;
select '[2020-01-02,x)'::tstzrange;
create table r (a int, during tstzrange default '[2020-01-02,)');
set timezone = 'America/New_York';
insert into r (a) values (1) returning during;
set timezone = 'Asia/Tokyo';
-- Casts and arguments follow the settings.
execute converted;
execute given ('2020-01-02 03:00');
-- A literal that the settings do not allow fails at once.
prepare wrong as select date '12/31/2020';
-- It reads them again when one of its tables changes, or the search path.
create table other (a int);
execute found;
alter table t add b int;
execute found;
execute zoned;
set search_path = pg_catalog, public;
execute zoned;
reset all;
execute zoned;
-- current_query() is all that the client has sent.
select current_query();
select 1 as one, current_query();
select 1; select current_query();
select current_query() from t where at = '2020-01-02 03:00+00';
select current_query() from t where at = '2020-01-03 00:00+00';
select current_query() from t where at = '2020-01-02 03:00+00';
prepare asked as select current_query();
execute asked;
create function asked() returns text language plpgsql as $$begin return (select current_query()); end$$;
select asked(), 'x';
