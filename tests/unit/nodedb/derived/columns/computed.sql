SELECT * FROM t WHERE id > 0
SELECT count(*), count(n), count(DISTINCT c), sum(s), sum(i), sum(b), sum(n), sum(m) FROM t
SELECT avg(s), avg(i), avg(b), avg(n), avg(m), sum(DISTINCT n), avg(DISTINCT i) FROM t
SELECT min(n), max(m), min(t), max(t), min(c), max(c), min(f), max(f), max(r), min(e) FROM t
SELECT min(d), max(ts), min(tz), bool_and(o), bool_or(o) FROM t
SELECT count(*), sum(n), avg(n), min(c), bool_or(o) FROM t WHERE i = 12345
SELECT sum(n) FILTER (WHERE o), avg(i) FILTER (WHERE t < 'b'), count(*) FILTER (WHERE NOT o) FROM t
SELECT sum(n * m), sum(n * n * n), sum(n - m), sum(-n), sum(abs(m)), sum(b * n), sum(i * 0.10) FROM t
SELECT i, sum(CASE WHEN o THEN n * m ELSE 0 END), avg(coalesce(n, 1)) FROM t GROUP BY i ORDER BY i
SELECT t, sum(CASE WHEN id = 3 THEN m WHEN o THEN 1.0 END + 1) FROM t GROUP BY 1 ORDER BY 1
SELECT round(n), round(m, 4), round(n, 5), n::int8, m::int, i::numeric, s::float8 FROM t ORDER BY id
SELECT nullif(n, 1.5), nullif(i, 1), greatest(i, s), least(n, 1.50), greatest(t, v) FROM t ORDER BY id
SELECT CASE i WHEN 1 THEN 'one' WHEN 2 THEN t END, coalesce(c, c), o::int FROM t ORDER BY id
SELECT i / 2, i % 2, s / -2, s % -2, b / 7, i * i, s * s, i + b, - s FROM t ORDER BY id
SELECT c, count(*) FROM t GROUP BY c ORDER BY c DESC NULLS LAST
SELECT f, r, count(*) FROM t GROUP BY f, r ORDER BY f, r
SELECT e, u, y, count(*) FROM t GROUP BY e, u, y ORDER BY e DESC, u, y
SELECT DISTINCT t, v FROM t ORDER BY t, v NULLS FIRST
SELECT id FROM t ORDER BY t DESC, n LIMIT 17 OFFSET 5
SELECT id FROM t ORDER BY o
SELECT * FROM (SELECT id, n FROM t ORDER BY n DESC LIMIT 40) s WHERE id % 2 = 0
SELECT id FROM t WHERE n = m OR n > 1.499 AND m <> 7 OR f < r OR i >= b OR n < i
SELECT id FROM t WHERE f = 'NaN' OR f > 1e299 OR r = 0.1::float4 OR f < '-1e308'
SELECT id FROM t WHERE c = 'a  ' OR c > 'ab' OR c = t OR v = t OR e > 'fine'
SELECT id FROM t WHERE i IN (1, 2, NULL) OR n IN (1.5, 0.050) OR c IN ('ab ', '') OR t = '$1'
SELECT id FROM t WHERE i NOT IN (1, 2) AND t <> ALL ('{a,z}') AND NOT s = ANY ('{}')
SELECT id, i NOT IN (1, NULL), o IS NOT TRUE, o IS UNKNOWN, n IS DISTINCT FROM m FROM t ORDER BY id
SELECT t LIKE '_', t LIKE 'a%', t NOT LIKE '%x', c LIKE 'a__', v LIKE '%', t LIKE '' FROM t ORDER BY id
SELECT length(t), length(c), substr(t, 2), substring(c FROM 1 FOR 2), left(t, 1) FROM t ORDER BY id
SELECT right(t, 2), t || v, c || t, strpos(t, 'u'), strpos(t, v), starts_with(t, v) FROM t ORDER BY id
SELECT extract(year FROM d), extract(week FROM d), extract(dow FROM d), extract(doy FROM d) FROM t ORDER BY id
SELECT extract(hour FROM ts), extract(isodow FROM tz), date_part('quarter', ts) FROM t ORDER BY id
SELECT date_trunc('week', ts), date_trunc('second', ts), date_trunc('month', tz) FROM t ORDER BY id
SELECT date_trunc('year', d), ts::date, tz::date, d::timestamp, d + 1, d - date '2001-01-01' FROM t ORDER BY id
SELECT id FROM t WHERE d < date '2024-03-01' - interval '1 day' AND ts >= d AND tz < now()
SELECT a.id, b.id FROM t a JOIN small b ON a.i = b.i AND a.n < b.n ORDER BY 1, 2
SELECT a.id, b.one FROM t a LEFT JOIN (SELECT i, 1 AS one FROM small WHERE o) b USING (i) ORDER BY 1
SELECT a.id, b.id FROM (SELECT * FROM t WHERE o) a FULL JOIN small b ON a.c = b.c ORDER BY 1, 2
SELECT a.id, b.id FROM small a RIGHT JOIN t b ON a.f = b.f AND a.o WHERE b.id < 30 ORDER BY 2, 1
SELECT id FROM t WHERE EXISTS (SELECT FROM small s WHERE s.i = t.i AND s.n > t.n) ORDER BY id
SELECT id, i IN (SELECT i FROM small), n NOT IN (SELECT m FROM small WHERE m > 0) FROM t ORDER BY id
SELECT id, (SELECT count(*) FROM small s WHERE s.t = t.t), (SELECT max(n) FROM small) FROM t ORDER BY id
SELECT i, sum(n) FROM t GROUP BY i HAVING count(*) > (SELECT count(*) FROM small) - 5 ORDER BY i
SELECT count(*) FROM (WITH w AS (SELECT i, sum(n) s FROM t GROUP BY i) SELECT FROM w a, w b WHERE a.s < b.s) x
SELECT x, count(*) FROM (SELECT n AS x FROM t UNION ALL SELECT n FROM small) s GROUP BY x ORDER BY x
SELECT id, row_number() OVER w, rank() OVER w, dense_rank() OVER w FROM t WINDOW w AS (PARTITION BY o ORDER BY n) ORDER BY id
SELECT id, sum(n) OVER (ORDER BY i), avg(m) OVER (PARTITION BY c), count(*) OVER () FROM t ORDER BY id
SELECT id, sum(i) OVER w, min(t) OVER w, first_value(c) OVER w FROM t WINDOW w AS (ORDER BY s ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING) ORDER BY id
SELECT id, lag(n) OVER (ORDER BY d), lead(coalesce(m, 0), 2) OVER (ORDER BY d), row_number() OVER () FROM t ORDER BY id
SELECT id, rank() OVER (PARTITION BY e ORDER BY i DESC) FROM t
SELECT o, sum(g), avg(g), sum(g * 1.1 + i) FILTER (WHERE g > 0) FROM t GROUP BY o HAVING avg(g) <> 3 ORDER BY o
SELECT g + 1, g - g, g / 3, abs(g) * s, r + g FROM t WHERE s >= 0 AND r < 8 ORDER BY id
SELECT o, e, grouping(e, o), count(*), sum(n) FROM t GROUP BY ROLLUP (o, e) ORDER BY 3, 1, 2
SELECT c, i + 1, max(d) FROM t WHERE id < 0 GROUP BY GROUPING SETS ((c), (i + 1), (), ()) ORDER BY 1, 2
SELECT o, c, grouping(o), count(*) FROM t GROUP BY CUBE (o, c) HAVING o IS NULL ORDER BY 1, 2, 3, 4
SELECT i, sum(x), avg(x), sum(x * n), count(DISTINCT x) FROM t WHERE x <> 1.5 OR o GROUP BY i ORDER BY i
