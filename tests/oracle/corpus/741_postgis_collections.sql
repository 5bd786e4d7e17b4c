-- PostGIS: overlays and relations of collections, whose members cross or touch the other shape.
create extension postgis;
-- The second line crosses the first at a place that no float8 holds.
create table c (g geometry, line geometry);
insert into c values ('GEOMETRYCOLLECTION(POLYGON((20 20,21 20,21 21,20 20)),MULTILINESTRING((0 0,10 3),(1 5,4 -2)))', 'LINESTRING(0 0,10 3)');
select round(st_length(st_intersection(g, line))::numeric, 9), round(st_length(st_intersection(line, g))::numeric, 9) from c;
select round(st_length(st_difference(g, line))::numeric, 9), st_isempty(st_difference(line, g)) from c;
select round(st_length(st_union(g, line))::numeric, 9), round(st_length(st_symdifference(g, line))::numeric, 9) from c;
select round(st_length(st_intersection(g::geography, line::geography))::numeric, 2) from c;
select st_astext(st_difference('GEOMETRYCOLLECTION(POINT(1 1),LINESTRING(5 5,6 5))', 'LINESTRING(0 0,2 2)'));
select st_isempty(st_difference('POINT(1 1)', 'GEOMETRYCOLLECTION(POINT(7 7),LINESTRING(0 0,2 2))'));
-- The line runs from one point of the collection to another.
select st_covers(g, line), st_coveredby(line, g), st_contains(g, line), st_within(line, g), st_containsproperly(g, line), st_relate(g, line, '******1**'), st_relate(line, g, '**1******') from cast('GEOMETRYCOLLECTION(POINT(0 0),POINT(4 0),POLYGON((0 5,5 5,5 9,0 5)))' as geometry) g, cast('LINESTRING(0 0,4 0)' as geometry) line;
select st_covers('POINT(1 1)'::geometry, 'SRID=4258;POINT EMPTY'::geometry), st_covers('POINT EMPTY'::geometry, 'SRID=4258;POINT(1 1)'::geometry);
select st_coveredby('POINT(1 1)'::geometry, 'SRID=4258;POINT EMPTY'::geometry);
select st_astext(st_union(array[g])), st_astext(st_union(array[g, null])) from unnest(array['LINESTRING(1 1,1 1)', 'MULTIPOINT(1 1,1 1)']::geometry[]) g;
