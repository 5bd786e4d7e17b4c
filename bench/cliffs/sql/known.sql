-- Statements that have been cliffs. Each has to read fewer than 500 rows.

-- known.view_with_function
SELECT * FROM a JOIN b_below_f b ON b.a_id = a.id WHERE s = 's7';

-- known.view_with_subquery
SELECT * FROM a JOIN b_if_f b ON b.a_id = a.id WHERE s = 's7';

-- known.policy_with_function as below_f
SELECT * FROM a JOIN b ON b.a_id = a.id WHERE s = 's7';

-- known.policy_with_subquery as if_f
SELECT * FROM a JOIN b ON b.a_id = a.id WHERE s = 's7';

-- known.join_with_two_indexes
SELECT * FROM a JOIN b ON b.a_id = a.id AND b.g = a.g WHERE s = 's7';

-- known.join_with_cte
WITH w AS (SELECT * FROM b) SELECT * FROM a JOIN w ON w.a_id = a.id WHERE s = 's7';

-- known.job_queue
WITH w AS (SELECT id FROM b ORDER BY id LIMIT 3 FOR UPDATE SKIP LOCKED)
DELETE FROM b WHERE id IN (SELECT id FROM w);

-- known.not_materialized
WITH w AS NOT MATERIALIZED (SELECT * FROM b)
SELECT * FROM w one JOIN w other ON other.a_id = one.a_id WHERE one.id = 7;

-- known.exists_with_limit
SELECT * FROM b WHERE EXISTS (SELECT FROM a WHERE a.id = a_id AND s = 's7' LIMIT 1);

-- known.selective_exists_second
SELECT * FROM b
WHERE EXISTS (SELECT FROM a WHERE a.id = a_id AND a.g = 1)
    AND EXISTS (SELECT FROM a WHERE a.id = a_id AND s = 's7');

-- known.exists_beside_join
SELECT * FROM a JOIN b ON b.a_id = a.id
WHERE EXISTS (SELECT FROM a wanted WHERE wanted.id = b.a_id AND wanted.s = 's7');

-- known.pairs_in_values
SELECT * FROM b WHERE (id, a_id) IN (VALUES (1, 1), (4, 2));

-- known.four_views
SELECT * FROM all_a a1
JOIN all_b b1 ON b1.a_id = a1.id JOIN all_a a2 ON a2.id = b1.id JOIN all_b b2 ON b2.a_id = a2.id
WHERE a1.s = 's7';

-- known.or_with_subquery
SELECT * FROM b WHERE id = 1 OR a_id = (SELECT 7);

-- known.two_permissive_policies as either
SELECT * FROM b;

-- known.filter_above_lateral
SELECT * FROM b, LATERAL (SELECT s FROM a WHERE a.id = a_id) x WHERE s = 's7';

-- known.max_of_expression
SELECT max(upper(s)) FROM a;

-- known.order_by_expression
SELECT * FROM a ORDER BY upper(s) LIMIT 3;

-- known.order_by_constant_case
SELECT * FROM a ORDER BY CASE WHEN true THEN id END LIMIT 3;

-- known.filter_above_distinct_on
SELECT * FROM (SELECT DISTINCT ON (a_id) * FROM b ORDER BY a_id, id) firsts WHERE a_id = 7;

-- known.negated_comparison
SELECT * FROM a WHERE NOT (id > 3);

-- known.cast_as_function
SELECT * FROM a WHERE date(at) = '2020-02-02';

-- known.common_token
SELECT id FROM a WHERE tags @> '{1}' ORDER BY id LIMIT 3;
