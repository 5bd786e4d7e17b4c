-- PostGIS: dropping tables, the versions of libraries, and rings of many points.
create extension postgis;
create schema maps;
create table road (g geometry);
create table maps."Old Road" (g geometry);
create view roads as table road;
select DropGeometryTable('road');
drop view roads;
select DropGeometryTable('road'), DropGeometryTable('maps', 'Old Road');
select to_regclass('road'), to_regclass('maps."Old Road"');
select DropGeometryTable('absent');
select postgis_geos_version() ~ '^3\.\d+\.\d+.*-CAPI-1\.', strpos(postgis_full_version(), 'GEOS="' || postgis_geos_version() || '"') > 0;
select round(ST_Area(g)::numeric / 1e6), round(ST_Area(g, false)::numeric / 1e6), ST_NPoints(g::geometry)
from (select ST_Segmentize('POLYGON((0 0,1 0,1 1,0 1,0 0))'::geometry, 0.0004)::geography) s (g);
select geography_typmod_in('{Point,4326}'), geography_typmod_in('{PolygonZ}');
