-- Lines of one point, open rings and rings that cross themselves.
CREATE EXTENSION postgis;
CREATE TABLE short AS SELECT ST_MakeLine(ARRAY[ST_Point(1, 1)]) AS g;
SELECT ST_Distance(g, ST_Point(4, 5)), ST_Distance(g, 'LINESTRING(5 0,5 9)'), ST_DWithin(g, ST_Point(4, 5), 5) FROM short;
SELECT ST_Intersects(g, ST_Point(1, 1)), ST_Intersects(g, ST_Point(0, 2)), ST_Intersects(g, ST_MakeEnvelope(0, 0, 2, 2)) FROM short;
SELECT ST_AsText(ST_Centroid(g)), ST_AsText(ST_ConvexHull(g)), ST_AsText(ST_PointOnSurface(g)), ST_AsText(ST_Simplify(g, 1)) FROM short;
SELECT ST_Length(g), ST_Area(g), round(ST_Area(ST_Buffer(g, 1))::numeric, 6), ST_IsValidReason(g), ST_IsSimple(g) FROM short;
CREATE TABLE unclosed AS SELECT ST_SetSRID(ST_GeomFromGeoJSON('{"type":"Polygon","coordinates":[[[0,0],[4,0],[4,4],[0,4]]]}'), 0) AS g;
SELECT ST_Area(g), ST_Perimeter(g), ST_Contains(g, ST_Point(1, 1)), ST_AsText(ST_Centroid(g)), ST_IsValidReason(g) FROM unclosed;
CREATE TABLE ring (id int, g geometry);
INSERT INTO ring VALUES (1, 'POLYGON((0 0,5 0,5 5,1 5,1 1,4 1,4 4,0 4,0 0))'), (2, 'POLYGON((0 0,6 0,6 6,0 6,0 0),(1 1,3 1,3 3,1 3,1 1))'), (3, 'MULTIPOLYGON(((0 0,3 0,3 3,0 3,0 0)),((1 1,5 1,5 5,1 5,1 1)))'), (4, 'POLYGON((0 0,4 4,4 0,0 4,0 0))');
CREATE TABLE spot (id int, p geometry);
INSERT INTO spot VALUES (1, 'POINT(2 2)'), (2, 'POINT(0.5 0.5)'), (3, 'POINT(0 2)'), (4, 'POINT(0.5 4.5)'), (5, 'POINT(3 3)'), (6, 'MULTIPOINT(0 0,2.5 2)'), (7, 'MULTIPOINT(0.5 1,0.5 4.9)');
SELECT ring.id, spot.id, ST_Intersects(g, p), ST_Intersects(p, g), ST_Contains(g, p), ST_Within(p, g), ST_Covers(g, p), ST_CoveredBy(p, g) FROM ring, spot ORDER BY 1, 2;
SELECT ST_AsText(ST_ClipByBox2D('MULTIPOINT Z(0 0 1,2 2 3)', 'BOX(1 1,5 5)'));
SELECT round(ST_Area(ST_Buffer('LINESTRING(0 0,9 1,0 2)'::geometry, 1, 'join=mitre mitre_limit=' || l))::numeric, 3) FROM unnest('{1e1,10,1}'::text[]) l;
