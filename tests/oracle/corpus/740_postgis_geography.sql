-- PostGIS: the edges of the functions on the globe, and indexes.
create extension postgis;
select st_length('LINESTRING(0 0,180 0)'::geography)::numeric(20, 3);
select st_geogfromtext('LINESTRING(0 90,0 -90,3 3)');
select st_makeenvelope(-180, -90, 180, 90, 4326)::geography;
select st_distance('POINT(179.9 0)'::geography, 'LINESTRING(-179.9 -1,-179.9 1)')::numeric(20, 3), ('POINT(0 90)'::geography <-> 'POINT(77 89)')::numeric(20, 3);
select st_area(g)::numeric(20, -3), st_perimeter(g)::numeric(20, 3), st_covers(g, 'POINT(0 90)'), g && 'POINT(0 90)', st_intersects(g, 'POINT(0 -90)') from st_geogfromtext('POLYGON((0 80,120 80,-120 80,0 80))') g;
select st_distance(g, 'POINT(1 1)'), g <-> 'POINT(1 1)', st_dwithin(g, 'POINT(1 1)', 1), st_covers('POINT(1 1)', g), st_area(g), st_astext(st_centroid(g)), st_astext(st_buffer(g, 1)) from st_geogfromtext('POINT EMPTY') g;
select st_distance('SRID=4269;POINT(0 0)'::geography, 'POINT(1 1)');
select st_azimuth('POINT(0 0)'::geography, 'POINT(0 0)'), st_azimuth('POINT(0 0)'::geography, 'POINT(-1 -1)')::numeric(12, 9);
select st_azimuth('POINT EMPTY'::geography, 'POINT(1 1)');
select st_astext(st_project('POINT(179.9 1)'::geography, -50000, -1.5), 7), st_astext(st_project('POINT(1 1)'::geography, 1000, null), 7);
select st_project('POINT(1 1)'::geography, 3e7, 1);
select st_astext(st_segmentize('LINESTRING(170 10 1,-170 10 5)'::geography, 600000), 7);
select st_segmentize('LINESTRING(0 0,10 10)'::geography, 0);
select st_centroid('GEOMETRYCOLLECTION(POINT(1 1))'::geography);
select _st_bestsrid(g) from unnest('{POINT(180 0):POINT(-180 0):POINT(13 52):POINT(0 -80):"LINESTRING(0 40,20 45)":"LINESTRING(0 0,100 50)"}'::geography[]) g;
create table town (name text, spot geography);
insert into town values ('Suva', 'POINT(178.44 -18.14)'), ('Apia', 'POINT(-171.77 -13.83)'), ('Alert', 'POINT(-62.35 82.5)'), ('Longyearbyen', 'POINT(15.63 78.22)'), ('nowhere', 'POINT EMPTY');
create index on town using gist (spot);
create index on town using gist ((spot::geometry) gist_geometry_ops_nd);
select indexdef from pg_indexes where tablename = 'town' order by 1;
set enable_seqscan = off;
select name from town where st_dwithin(spot, 'POINT(180 -16)', 1e6) order by 1;
select name from town where st_intersects('POLYGON((0 70,120 70,-120 70,0 70))', spot) order by 1;
select name from town where name <> 'nowhere' order by spot <-> 'POINT(0 90)' limit 3;
-- Degenerate shapes in the plane, which generated calls have found.
select st_astext(st_envelope('LINESTRING(0 1,2 1)')), st_astext(st_minimumboundingcircle('LINESTRING(1 2,1 2)')), st_linelocatepoint('LINESTRING(1 2,1 2)', 'POINT(0 0)'), st_astext(st_pointonsurface('POINT(1 2 3)'));
select st_pointfromtext('POINT M(1 1 1)'), st_transform('POINT(1 1)'::geometry, 'EPSG:3857'), st_astext('((1,1),(1,1),(2,2),(3,1))'::polygon::geometry), st_clipbybox2d('LINESTRING(0 0,2 2)', 'BOX(1 1,1 1)');
