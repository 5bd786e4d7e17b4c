-- A type is looked up before its modifiers are read.
create table parcel (shape geometry(Polygon,4326));
create table parcel (shape public.geography(Point, 4326)[]);
create table parcel (name nvarchar(max));
create table parcel (size enum('s', 'm'));
create table parcel (size nowhere.size(1.5));
create table parcel (name text(max));
create table parcel (area numeric(wide));
create table parcel (area numeric(1.5));
create table parcel (id serial(wide));
create table parcel (area numeric('5', '2'));
alter table parcel add shape geometry(Point);
alter table parcel alter area type bit(wide);
create domain outline as geometry(Polygon);
create domain outline as numeric(wide);
create function measure(numeric(wide)) returns int language sql return 1;
create function measure() returns numeric(wide) language sql return 1;
create view outlined as select 1::numeric(wide);
select 'a'::geometry(Point, 4326);
select geometry(Point, 4326) 'a';
select to_regtype('geometry(Point, 4326)');
-- COPY's older syntax.
create table plot (id int, note text);
copy plot from stdin delimiter '|';
1|a
\.
copy plot from stdin using delimiters ';' with null as '';
2;
\.
copy plot from stdin with delimiter as ';' csv header quote as '''' force not null note;
id;note
3;
\.
select id, note, note is null from plot order by id;
