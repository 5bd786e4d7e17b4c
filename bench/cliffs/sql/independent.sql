-- Written by a language model that had seen the tables, but not the planner or the other
-- statements. They were settled against PostgreSQL alone before they first ran on nodedb.

-- independent.joins.1
SELECT o.number, c.email, p.sku, i.quantity, i.quantity * i.price AS line_total FROM orders o JOIN customers c ON c.id = o.customer_id JOIN items i ON i.order_id = o.id JOIN products p ON p.id = i.product_id WHERE o.number = 'N4217' ORDER BY i.id;

-- independent.joins.2
SELECT c.name, o.number, j.state FROM customers c LEFT JOIN orders o ON o.customer_id = c.id AND o.status <> 'pending' LEFT JOIN jobs j ON j.order_id = o.id WHERE upper(c.email) = upper('User314@Example.com');

-- independent.joins.3
SELECT c.id, c.email, r.rating FROM reviews r RIGHT JOIN customers c ON c.id = r.customer_id WHERE c.referrer_id = 120;

-- independent.joins.4
SELECT coalesce(b.product_id, r.product_id) AS product_id, b.units, r.rating FROM (SELECT i.product_id, sum(i.quantity) AS units FROM items i JOIN orders o ON o.id = i.order_id WHERE o.customer_id = 88 GROUP BY 1) b FULL JOIN (SELECT product_id, rating FROM reviews WHERE customer_id = 88) r ON r.product_id = b.product_id;

-- independent.joins.5
SELECT p.sku, c1.name, c2.name, c3.name FROM products p, categories c1, categories c2, categories c3 WHERE c1.id = p.category_id AND c2.id = c1.parent_id AND c3.id = c2.parent_id AND c3.slug = 'cat-17';

-- independent.joins.6
SELECT other.product_id, count(*) AS together FROM items mine JOIN items other ON other.order_id = mine.order_id AND other.product_id <> mine.product_id WHERE mine.product_id = 640 GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 5;

-- independent.joins.7
SELECT later.number, later.placed_at - first.placed_at AS gap FROM orders first JOIN orders later ON later.customer_id = first.customer_id AND later.placed_at > first.placed_at WHERE first.number = 'N905' ORDER BY later.placed_at;

-- independent.joins.8
SELECT c.id, c.email FROM customers c LEFT JOIN orders o ON o.customer_id = c.id WHERE c.created_at >= '2022-11-30' AND c.created_at < '2022-12-02' AND o.id IS NULL ORDER BY c.id;

-- independent.joins.9
SELECT product_id, i.quantity, r.rating FROM items i JOIN reviews r USING (product_id) WHERE i.order_id = 321;

-- independent.joins.10
SELECT s.sku, s.price FROM products p JOIN products s ON s.price BETWEEN p.price - 0.5 AND p.price + 0.5 AND s.id <> p.id WHERE p.sku = 'SKU-1234' ORDER BY s.price, s.id;

-- independent.joins.11
SELECT cart.sku, cart.quantity, p.stock >= cart.quantity AS available FROM (VALUES ('SKU-12', 2), ('SKU-977', 50), ('SKU-none', 1)) cart (sku, quantity) LEFT JOIN products p ON p.sku = cart.sku;

-- independent.joins.12
SELECT o.number, i.quantity, p.name FROM orders o LEFT JOIN (items i JOIN products p ON p.id = i.product_id AND p.retired_at IS NULL) ON i.order_id = o.id WHERE o.customer_id = 1575;

-- independent.joins.13
SELECT c.id, c.name FROM customers me JOIN customers c ON c.id = me.referrer_id OR c.referrer_id = me.id WHERE me.email = 'user205@example.com';

-- independent.joins.14
SELECT j.id, o.number, c.email, ref.email FROM jobs j LEFT JOIN orders o ON o.id = j.order_id LEFT JOIN customers c ON c.id = o.customer_id LEFT JOIN customers ref ON ref.id = c.referrer_id WHERE j.state = 'running' AND j.run_at < timestamptz '2024-01-02 00:00Z' - interval '30 minutes';

-- independent.joins.15
SELECT DISTINCT c.email FROM customers c JOIN orders o ON o.customer_id = c.id JOIN items i ON i.order_id = o.id JOIN products p ON p.id = i.product_id JOIN categories k ON k.id = p.category_id WHERE k.slug = 'cat-451' AND c.is_active ORDER BY 1;

-- independent.joins.16
SELECT o.number, c.name FROM orders o JOIN customers c ON c.id = o.customer_id WHERE o.number = 'N77' OR c.email = 'user77@example.com';

-- independent.subqueries.1
SELECT c.id, (SELECT count(*) FROM orders o WHERE o.customer_id = c.id) AS orders, (SELECT max(created_at) FROM reviews r WHERE r.customer_id = c.id) AS last_review FROM customers c WHERE c.country = 'C7' ORDER BY c.name, c.id LIMIT 10;

-- independent.subqueries.2
SELECT EXISTS (SELECT 1 FROM items i JOIN orders o ON o.id = i.order_id WHERE o.customer_id = 51 AND i.product_id = 100 AND o.status = 'shipped') AS verified_buyer;

-- independent.subqueries.3
SELECT p.sku FROM products p WHERE p.id IN (SELECT product_id FROM items WHERE order_id IN (SELECT id FROM orders WHERE customer_id = 412)) AND NOT EXISTS (SELECT FROM reviews r WHERE r.product_id = p.id AND r.customer_id = 412);

-- independent.subqueries.4
SELECT * FROM orders o WHERE o.customer_id IN (10, 20, 30) AND o.placed_at = (SELECT max(placed_at) FROM orders WHERE customer_id = o.customer_id);

-- independent.subqueries.5
SELECT p.id, p.price FROM products p WHERE p.category_id = 73 AND p.price >= ALL (SELECT q.price FROM products q WHERE q.category_id = p.category_id);

-- independent.subqueries.6
SELECT id, quantity FROM items WHERE (order_id, product_id) IN (SELECT id, 2 * id FROM orders WHERE number IN ('N100', 'N200', 'N300'));

-- independent.subqueries.7
SELECT id, sku FROM products WHERE category_id = (SELECT category_id FROM products WHERE sku = 'SKU-55') AND id NOT IN (SELECT product_id FROM items WHERE order_id = 27);

-- independent.subqueries.8
SELECT o.number FROM orders o WHERE o.status = 'pending' AND NOT EXISTS (SELECT 1 FROM items i JOIN products p ON p.id = i.product_id WHERE i.order_id = o.id AND p.stock < i.quantity) ORDER BY o.placed_at;

-- independent.subqueries.9
SELECT c.email FROM customers c WHERE EXISTS (SELECT 1 FROM orders o WHERE o.customer_id = c.id AND o.coupon = 'SAVE17');

-- independent.subqueries.10
SELECT p.sku, CASE WHEN EXISTS (SELECT 1 FROM items i WHERE i.product_id = p.id) THEN 'archive' ELSE 'delete' END AS action FROM products p WHERE p.retired_at < '2023-02-01';

-- independent.subqueries.11
SELECT c.id FROM customers c WHERE c.referrer_id = 424 AND (EXISTS (SELECT 1 FROM reviews r WHERE r.customer_id = c.id) OR EXISTS (SELECT 1 FROM orders o WHERE o.customer_id = c.id AND o.total > 300));

-- independent.subqueries.12
SELECT (SELECT count(*) FROM orders WHERE status = 'pending') AS pending, (SELECT count(*) FROM jobs WHERE state = 'running') AS running, (SELECT max(placed_at) FROM orders) AS last_order, (SELECT min(price) FROM products) AS cheapest;

-- independent.subqueries.13
SELECT number, total FROM orders WHERE placed_at > (SELECT max(placed_at) - interval '1 day' FROM orders) ORDER BY placed_at;

-- independent.with.1
WITH me AS (SELECT id FROM customers WHERE email = 'user640@example.com'), mine AS (SELECT o.* FROM orders o JOIN me ON me.id = o.customer_id) SELECT count(*), sum(total), (SELECT count(*) FROM reviews WHERE customer_id IN (SELECT id FROM me)) FROM mine;

-- independent.with.2
WITH spend AS (SELECT customer_id, sum(total) AS total, count(*) AS orders FROM orders GROUP BY customer_id) SELECT c.name, s.total, s.orders FROM customers c JOIN spend s ON s.customer_id = c.id WHERE c.id = 733;

-- independent.with.3
WITH late AS MATERIALIZED (SELECT id, customer_id FROM orders WHERE status = 'pending' AND placed_at < '2023-06-01') SELECT late.id, c.email, count(i.id) FROM late JOIN customers c ON c.id = late.customer_id LEFT JOIN items i ON i.order_id = late.id GROUP BY 1, 2;

-- independent.with.4
WITH live AS NOT MATERIALIZED (SELECT * FROM products WHERE retired_at IS NULL) SELECT b.sku, b.price - a.price AS difference FROM live a JOIN live b ON b.category_id = a.category_id AND b.id <> a.id WHERE a.sku = 'SKU-808';

-- independent.with.5
WITH params AS (SELECT date '2023-04-10' AS first_day, date '2023-04-12' AS last_day) SELECT o.status, count(*), sum(o.total) FROM orders o, params WHERE o.placed_at >= params.first_day AND o.placed_at < params.last_day + 1 GROUP BY o.status;

-- independent.with.6
WITH page AS (SELECT id FROM orders ORDER BY placed_at DESC LIMIT 15), lines AS (SELECT order_id, sum(quantity) AS units FROM items WHERE order_id IN (SELECT id FROM page) GROUP BY order_id) SELECT o.number, coalesce(l.units, 0) FROM page JOIN orders o USING (id) LEFT JOIN lines l ON l.order_id = o.id ORDER BY o.placed_at DESC;

-- independent.with.7
WITH stg_orders AS (SELECT id AS order_id, customer_id, placed_at, total FROM orders), stg_customers AS (SELECT id AS customer_id, country FROM customers), final AS (SELECT * FROM stg_orders LEFT JOIN stg_customers USING (customer_id)) SELECT country, sum(total) FROM final WHERE placed_at BETWEEN '2023-08-01 09:00' AND '2023-08-01 12:00' GROUP BY country ORDER BY country;

-- independent.recursion.1
WITH RECURSIVE trail AS (SELECT k.id, k.parent_id, k.name, 0 AS depth FROM categories k JOIN products p ON p.category_id = k.id WHERE p.sku = 'SKU-1876' UNION ALL SELECT k.id, k.parent_id, k.name, t.depth + 1 FROM categories k JOIN trail t ON k.id = t.parent_id) SELECT string_agg(name, ' > ' ORDER BY depth DESC) FROM trail;

-- independent.recursion.2
WITH RECURSIVE tree AS (SELECT id FROM categories WHERE slug = 'cat-130' UNION ALL SELECT k.id FROM categories k JOIN tree ON k.parent_id = tree.id) SELECT p.sku, p.price FROM products p WHERE p.category_id IN (SELECT id FROM tree) ORDER BY p.price, p.id LIMIT 20;

-- independent.recursion.3
WITH RECURSIVE downline (id, level) AS (SELECT id, 0 FROM customers WHERE id = 90 UNION ALL SELECT c.id, d.level + 1 FROM downline d JOIN customers c ON c.referrer_id = d.id WHERE d.level < 3) SELECT d.level, count(DISTINCT d.id), sum(o.total) FROM downline d LEFT JOIN orders o ON o.customer_id = d.id GROUP BY d.level ORDER BY d.level;

-- independent.recursion.4
WITH RECURSIVE up AS (SELECT id, referrer_id FROM customers WHERE id = 2731 UNION ALL SELECT c.id, c.referrer_id FROM customers c, up WHERE c.id = up.referrer_id) CYCLE id SET looped USING path SELECT id, looped FROM up;

-- independent.recursion.5
WITH RECURSIVE statuses AS ((SELECT status FROM orders ORDER BY status LIMIT 1) UNION ALL SELECT (SELECT o.status FROM orders o WHERE o.status > s.status ORDER BY o.status LIMIT 1) FROM statuses s WHERE s.status IS NOT NULL) SELECT status FROM statuses WHERE status IS NOT NULL;

-- independent.recursion.6
WITH RECURSIVE menu AS (SELECT id, name, ARRAY[id] AS path FROM categories WHERE parent_id = 44 UNION ALL SELECT k.id, k.name, m.path || k.id FROM menu m JOIN categories k ON k.parent_id = m.id WHERE k.id <> ALL (m.path)) SELECT name, path, (SELECT count(*) FROM products WHERE category_id = menu.id) FROM menu ORDER BY path;

-- independent.lateral.1
SELECT c.email, last.number, last.total FROM customers c LEFT JOIN LATERAL (SELECT number, total FROM orders WHERE customer_id = c.id ORDER BY placed_at DESC LIMIT 1) last ON true WHERE c.email LIKE 'user123%';

-- independent.lateral.2
SELECT p.sku, r.id, r.rating FROM products p CROSS JOIN LATERAL (SELECT id, rating FROM reviews WHERE product_id = p.id ORDER BY created_at DESC LIMIT 2) r WHERE p.tags @> ARRAY['tag42'];

-- independent.lateral.3
SELECT q.name, j.id FROM unnest(ARRAY['mail', 'billing', 'export']) q (name), LATERAL (SELECT id FROM jobs WHERE state = 'ready' AND queue = q.name ORDER BY priority, id LIMIT 3) j;

-- independent.lateral.4
SELECT o.number, t.units, t.amount - o.total AS difference FROM orders o JOIN LATERAL (SELECT sum(quantity) AS units, sum(quantity * price) AS amount FROM items WHERE order_id = o.id) t ON t.units > 3 WHERE o.coupon = 'SAVE5';

-- independent.lateral.5
SELECT r.id, o.number FROM reviews r LEFT JOIN LATERAL (SELECT number FROM orders WHERE customer_id = r.customer_id AND placed_at <= r.created_at ORDER BY placed_at DESC LIMIT 1) o ON true WHERE r.product_id = 505;

-- independent.lateral.6
SELECT d::date, s.orders, s.revenue FROM generate_series(timestamptz '2023-05-01', '2023-05-05', '1 day') d CROSS JOIN LATERAL (SELECT count(*) AS orders, sum(total) AS revenue FROM orders WHERE placed_at >= d AND placed_at < d + interval '1 day') s ORDER BY d;

-- independent.lateral.7
SELECT c.id, e.kind, e.at FROM customers c, LATERAL (SELECT 'order' AS kind, placed_at AS at FROM orders WHERE customer_id = c.id UNION ALL SELECT 'review', created_at FROM reviews WHERE customer_id = c.id ORDER BY at DESC, kind LIMIT 3) e WHERE c.referrer_id = 33;

-- independent.reports.1
SELECT date_trunc('day', placed_at) AS day, count(*), sum(total) FILTER (WHERE status = 'paid'), round(avg(total), 2) FROM orders WHERE placed_at >= '2023-03-06' AND placed_at < '2023-03-13' GROUP BY 1 ORDER BY 1;

-- independent.reports.2
SELECT p.id, p.name, count(r.id), round(avg(r.rating), 1) FROM products p LEFT JOIN reviews r ON r.product_id = p.id WHERE p.category_id = 11 GROUP BY p.id HAVING count(r.id) > 0 ORDER BY p.id;

-- independent.reports.3
SELECT o.status, p.tags[1] AS line, sum(i.quantity * i.price) FROM orders o JOIN items i ON i.order_id = o.id JOIN products p ON p.id = i.product_id WHERE o.placed_at >= '2023-07-04' AND o.placed_at < '2023-07-04 12:00' GROUP BY ROLLUP (o.status, p.tags[1]);

-- independent.reports.4
SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY total), mode() WITHIN GROUP (ORDER BY status), count(DISTINCT customer_id) FROM orders WHERE coupon IN ('SAVE1', 'SAVE2', 'SAVE3');

-- independent.reports.5
SELECT stars, count(r.id) FROM generate_series(1, 5) stars LEFT JOIN reviews r ON r.rating = stars AND r.product_id = 222 GROUP BY stars ORDER BY stars DESC;

-- independent.reports.6
SELECT p.sku, s.units FROM products p LEFT JOIN (SELECT product_id, sum(quantity) AS units FROM items GROUP BY product_id) s ON s.product_id = p.id WHERE p.sku = 'SKU-314';

-- independent.reports.7
SELECT customer_id, min(placed_at), max(placed_at) FROM orders GROUP BY customer_id HAVING customer_id BETWEEN 100 AND 110 AND sum(total) > 500;

-- independent.reports.8
SELECT worker, queue, count(*), min(run_at) FROM jobs WHERE worker IS NOT NULL GROUP BY GROUPING SETS ((worker), (queue), ());

-- independent.reports.9
SELECT c.country, count(*), sum(o.total) FROM orders o JOIN customers c ON c.id = o.customer_id GROUP BY c.country ORDER BY 3 DESC, 1 LIMIT 10;

-- independent.reports.10
SELECT coupon, count(*), sum(total) FROM orders WHERE coupon IS NOT NULL GROUP BY coupon ORDER BY 3 DESC, 1 LIMIT 5;

-- independent.reports.11
SELECT min(o.placed_at), max(o.placed_at), sum(i.quantity) FROM items i JOIN orders o ON o.id = i.order_id WHERE i.product_id = (SELECT id FROM products WHERE details ->> 'ean' = 'E1999');

-- independent.windows.1
SELECT number, sum(total) OVER w AS running, placed_at - lag(placed_at) OVER w AS gap FROM orders WHERE customer_id = 256 WINDOW w AS (ORDER BY placed_at) ORDER BY placed_at;

-- independent.windows.2
SELECT id, customer_id FROM (SELECT o.*, row_number() OVER (PARTITION BY customer_id ORDER BY placed_at DESC) AS n FROM orders o) ranked WHERE n <= 2 AND customer_id IN (5, 55, 555);

-- independent.windows.3
SELECT p.sku, rank() OVER (PARTITION BY k.id ORDER BY p.price DESC), p.price - min(p.price) OVER (PARTITION BY k.id) FROM categories k JOIN products p ON p.category_id = k.id WHERE k.parent_id = 61;

-- independent.windows.4
SELECT day, revenue, round(avg(revenue) OVER (ORDER BY day ROWS 2 PRECEDING), 2) FROM (SELECT placed_at::date AS day, sum(total) AS revenue FROM orders WHERE placed_at >= timestamptz '2023-09-10' - interval '7 days' AND placed_at < '2023-09-10' GROUP BY 1) d ORDER BY day;

-- independent.windows.5
SELECT DISTINCT ON (r.product_id) r.product_id, r.rating, c.name FROM reviews r JOIN customers c ON c.id = r.customer_id WHERE r.product_id = ANY ('{33,333}'::bigint[]) ORDER BY r.product_id, r.created_at DESC;

-- independent.windows.6
SELECT * FROM (SELECT DISTINCT ON (customer_id) customer_id, number, status FROM orders ORDER BY customer_id, placed_at DESC) latest WHERE customer_id = 1402;

-- independent.windows.7
SELECT id, total, lead(id) OVER (ORDER BY id) AS next_id FROM orders ORDER BY id LIMIT 25;

-- independent.sets.1
SELECT * FROM (SELECT 'order' AS kind, id, customer_id, placed_at AS at FROM orders UNION ALL SELECT 'review', id, customer_id, created_at FROM reviews) feed WHERE customer_id = 301 ORDER BY at DESC, kind LIMIT 10;

-- independent.sets.2
SELECT id, email FROM customers WHERE lower(name) = 'name 700' UNION SELECT id, email FROM customers WHERE email LIKE 'user700%' UNION SELECT c.id, c.email FROM customers c JOIN orders o ON o.customer_id = c.id WHERE o.number = 'N700';

-- independent.sets.3
SELECT i.product_id FROM items i JOIN orders o ON o.id = i.order_id WHERE o.customer_id = 19 EXCEPT SELECT product_id FROM reviews WHERE customer_id = 19;

-- independent.sets.4
SELECT customer_id FROM orders WHERE coupon = 'SAVE23' INTERSECT SELECT customer_id FROM orders WHERE placed_at < '2023-01-03';

-- independent.sets.5
SELECT 'order' AS kind, id, placed_at AS at FROM orders UNION ALL SELECT 'signup', id, created_at FROM customers ORDER BY at DESC LIMIT 20;

-- independent.sets.6
SELECT email FROM customers WHERE id IN (SELECT customer_id FROM reviews WHERE product_id = 77 UNION SELECT o.customer_id FROM orders o JOIN items i ON i.order_id = o.id WHERE i.product_id = 77);

-- independent.sets.7
SELECT c.name, e.kind, e.id FROM customers c JOIN (SELECT customer_id, 'order' AS kind, id FROM orders UNION ALL SELECT customer_id, 'review', id FROM reviews) e ON e.customer_id = c.id WHERE c.email = 'user1500@example.com';

-- independent.pages.1
SELECT id, number FROM orders WHERE (placed_at, id) < ('2023-06-15 10:00Z', 3970) ORDER BY placed_at DESC, id DESC LIMIT 20;

-- independent.pages.2
SELECT id, email FROM customers WHERE created_at > '2022-07-01' OR (created_at = '2022-07-01' AND id > 1086) ORDER BY created_at, id LIMIT 20;

-- independent.pages.3
SELECT o.number, c.name FROM orders o JOIN customers c ON c.id = o.customer_id WHERE o.status = 'shipped' ORDER BY o.placed_at DESC LIMIT 25 OFFSET 50;

-- independent.pages.4
SELECT id, name, count(*) OVER () AS total FROM customers WHERE country = 'C12' AND is_active ORDER BY name, id LIMIT 10 OFFSET 10;

-- independent.pages.5
SELECT sku, price FROM products WHERE stock > 0 AND retired_at IS NULL ORDER BY price DESC FETCH FIRST 12 ROWS WITH TIES;

-- independent.pages.6
SELECT count(*) FROM (SELECT 1 FROM orders WHERE status = 'shipped' LIMIT 101) capped;

-- independent.pages.7
(SELECT 'previous' AS side, id FROM products WHERE id < 1500 AND retired_at IS NULL ORDER BY id DESC LIMIT 1) UNION ALL (SELECT 'next', id FROM products WHERE id > 1500 AND retired_at IS NULL ORDER BY id LIMIT 1);

-- independent.pages.8
SELECT c.id, c.email, count(o.id) AS orders FROM customers c LEFT JOIN orders o ON o.customer_id = c.id GROUP BY c.id ORDER BY c.id LIMIT 20;

-- independent.pages.9
SELECT p.id, p.sku FROM products p WHERE p.id > 400 AND EXISTS (SELECT 1 FROM reviews r WHERE r.product_id = p.id AND r.rating = 5) ORDER BY p.id LIMIT 10;

-- independent.pages.10
SELECT id, number FROM orders WHERE (NULL::text IS NULL OR status = NULL::text) AND (612::bigint IS NULL OR customer_id = 612) AND placed_at >= coalesce(NULL::timestamptz, '-infinity') ORDER BY id DESC LIMIT 50;

-- independent.json.1
SELECT sku FROM products WHERE details @> '{"brand": "brand37"}' AND price < 200 ORDER BY price, id;

-- independent.json.2
SELECT tag, count(*) FROM products p, unnest(p.tags) tag WHERE p.tags && ARRAY['tag5', 'tag6', 'tag7'] GROUP BY tag ORDER BY 2 DESC, 1;

-- independent.json.3
SELECT wanted.position, p.sku FROM unnest(ARRAY[907, 14, 2600, 311]::bigint[]) WITH ORDINALITY wanted (id, position) JOIN products p USING (id) ORDER BY wanted.position;

-- independent.json.4
SELECT p.sku, line.quantity * p.price FROM jsonb_to_recordset('[{"ean": "E15", "quantity": 2}, {"ean": "E2044", "quantity": 1}]') line (ean text, quantity int) JOIN products p ON p.details ->> 'ean' = line.ean;

-- independent.json.5
SELECT jsonb_build_object('number', o.number, 'lines', (SELECT jsonb_agg(jsonb_build_object('sku', p.sku, 'brand', p.details -> 'brand') ORDER BY i.id) FROM items i JOIN products p ON p.id = i.product_id WHERE i.order_id = o.id)) FROM orders o WHERE o.id = 6001;

-- independent.json.6
SELECT sku, ARRAY(SELECT rating FROM reviews r WHERE r.product_id = p.id ORDER BY r.id) FROM products p WHERE p.id = ANY (ARRAY(SELECT product_id FROM items WHERE order_id = 150));

-- independent.json.7
SELECT id, sku FROM products WHERE details @? '$.brand ? (@ == "brand210")';

-- independent.json.8
SELECT s.sku FROM products p JOIN products s ON s.tags @> ARRAY[p.tags[2]] AND s.id <> p.id WHERE p.id = 45;

-- independent.json.9
SELECT number, status FROM orders WHERE id IN (SELECT value::bigint FROM jsonb_array_elements_text('[18, 2900, 7777]'));

-- independent.json.10
SELECT sku FROM products WHERE tags @> '{tag99}' OR details ->> 'ean' = 'E5' OR sku = 'SKU-6';

-- independent.postgrest.1
WITH pgrst_source AS (SELECT "public"."orders"."id", "public"."orders"."number", row_to_json("orders_customers_1".*)::jsonb AS "customers" FROM "public"."orders" LEFT JOIN LATERAL (SELECT "customers_1"."name" FROM "public"."customers" AS "customers_1" WHERE "customers_1"."id" = "public"."orders"."customer_id") AS "orders_customers_1" ON TRUE WHERE "public"."orders"."status" = 'paid' ORDER BY "public"."orders"."id" LIMIT 10 OFFSET 0) SELECT null::bigint AS total_result_set, pg_catalog.count(_postgrest_t) AS page_total, coalesce(json_agg(_postgrest_t), '[]') AS body, nullif(current_setting('response.headers', true), '') AS response_headers FROM (SELECT * FROM pgrst_source) _postgrest_t;

-- independent.postgrest.2
WITH pgrst_source AS (SELECT customers.id, coalesce(customers_orders_1.customers_orders_1, '[]') AS orders FROM public.customers INNER JOIN LATERAL (SELECT json_agg(customers_orders_1)::jsonb AS customers_orders_1 FROM (SELECT orders_1.number FROM public.orders AS orders_1 WHERE orders_1.status = 'paid' AND orders_1.customer_id = customers.id ORDER BY orders_1.id) AS customers_orders_1) AS customers_orders_1 ON customers_orders_1 IS NOT NULL WHERE customers.referrer_id = '70' ORDER BY customers.id) SELECT pg_catalog.count(_postgrest_t) AS page_total, coalesce(json_agg(_postgrest_t), '[]') AS body FROM (SELECT * FROM pgrst_source) _postgrest_t;

-- independent.postgrest.3
WITH pgrst_source AS (SELECT products.id, products.sku FROM public.products WHERE products.price >= '10' AND products.price <= '15' ORDER BY products.id LIMIT 10), pgrst_source_count AS (SELECT 1 FROM public.products WHERE products.price >= '10' AND products.price <= '15') SELECT (SELECT pg_catalog.count(*) FROM pgrst_source_count) AS total_result_set, pg_catalog.count(_postgrest_t) AS page_total, coalesce(json_agg(_postgrest_t), '[]') AS body FROM (SELECT * FROM pgrst_source) _postgrest_t;

-- independent.postgrest.4
WITH pgrst_source AS (SELECT orders.number, coalesce(orders_products_1.body, '[]') AS products FROM public.orders LEFT JOIN LATERAL (SELECT json_agg(t)::jsonb AS body FROM (SELECT products_1.sku FROM public.products AS products_1, public.items WHERE items.product_id = products_1.id AND items.order_id = orders.id ORDER BY products_1.sku) t) orders_products_1 ON TRUE WHERE orders.id = ANY ('{41,42,43}') ORDER BY orders.id) SELECT coalesce(json_agg(_postgrest_t), '[]') AS body FROM (SELECT * FROM pgrst_source) _postgrest_t;

-- independent.postgrest.5
WITH pgrst_source AS (UPDATE public.products SET stock = pgrst_body.stock FROM (SELECT '{"stock": 12}'::json AS json_data) pgrst_payload, LATERAL (SELECT stock FROM json_to_record(pgrst_payload.json_data) AS _ (stock integer)) pgrst_body WHERE products.sku = 'SKU-71' RETURNING products.id, products.stock) SELECT pg_catalog.count(_postgrest_t) AS page_total, coalesce(json_agg(_postgrest_t), '[]') AS body FROM (SELECT * FROM pgrst_source) _postgrest_t;

-- independent.postgrest.6
WITH pgrst_source AS (SELECT reviews.id, row_to_json(reviews_products_1.*)::jsonb AS products FROM public.reviews INNER JOIN LATERAL (SELECT products_1.name FROM public.products AS products_1 WHERE products_1.sku = 'SKU-600' AND products_1.id = reviews.product_id) AS reviews_products_1 ON TRUE ORDER BY reviews.created_at DESC LIMIT 20) SELECT coalesce(json_agg(_postgrest_t), '[]') AS body FROM (SELECT * FROM pgrst_source) _postgrest_t;

-- independent.hasura.1
SELECT coalesce(json_agg("root"), '[]') AS "root" FROM (SELECT row_to_json((SELECT "_e" FROM (SELECT "_root.base"."name" AS "name", "_root.ar.orders"."orders" AS "orders") AS "_e")) AS "root" FROM (SELECT * FROM "public"."customers" WHERE ("public"."customers"."email") = (('user808@example.com')::varchar)) AS "_root.base" LEFT OUTER JOIN LATERAL (SELECT coalesce(json_agg("orders" ORDER BY "pg.id" DESC NULLS FIRST), '[]') AS "orders" FROM (SELECT "_o"."id" AS "pg.id", row_to_json((SELECT "_e" FROM (SELECT "_o"."number" AS "number") AS "_e")) AS "orders" FROM (SELECT * FROM "public"."orders" WHERE ("_root.base"."id") = ("customer_id") ORDER BY "id" DESC NULLS FIRST LIMIT 3) AS "_o") AS "_rows") AS "_root.ar.orders" ON ('true')) AS "_root";

-- independent.hasura.2
SELECT coalesce(json_agg("root" ORDER BY "pg.id"), '[]') FROM (SELECT "_base"."id" AS "pg.id", json_build_object('quantity', "_base"."quantity") AS "root" FROM (SELECT * FROM "public"."items" WHERE EXISTS (SELECT 1 FROM "public"."orders" AS "__be_0" WHERE (("__be_0"."id") = ("public"."items"."order_id")) AND ('true') AND EXISTS (SELECT 1 FROM "public"."customers" AS "__be_1" WHERE (("__be_1"."id") = ("__be_0"."customer_id")) AND (("__be_1"."email") = (('user99@example.com')::varchar))))) AS "_base") AS "_root";

-- independent.hasura.3
SELECT json_build_object('aggregate', json_build_object('count', count(*), 'max', json_build_object('total', max("total")))) FROM (SELECT "_base"."total" FROM (SELECT * FROM "public"."orders" WHERE ("customer_id") = ((('{"x-hasura-user-id": "345"}')::json ->> 'x-hasura-user-id')::bigint)) AS "_base") AS "_root";

-- independent.hasura.4
SELECT "_subs"."result_id", "_fld"."root" FROM unnest(('{1,2,3}')::int[], (ARRAY['{"id": "7"}', '{"id": "70"}', '{"id": "700"}'])::json[]) AS "_subs" ("result_id", "result_vars") LEFT OUTER JOIN LATERAL (SELECT coalesce(json_agg("status" ORDER BY "id"), '[]') AS "root" FROM (SELECT * FROM "public"."orders" WHERE ("customer_id") = (("_subs"."result_vars" #>> ARRAY['id'])::bigint)) AS "_base") AS "_fld" ON ('true');

-- independent.hasura.5
WITH "_mutation" AS (UPDATE "public"."orders" SET "status" = ('paid')::varchar WHERE ("status" = ('pending')::varchar) AND EXISTS (SELECT 1 FROM "public"."customers" AS "__be_0" WHERE "__be_0"."id" = "public"."orders"."customer_id" AND "__be_0"."email" = 'user332@example.com') RETURNING *) SELECT json_build_object('affected_rows', (SELECT count(*) FROM "_mutation"), 'returning', (SELECT json_agg(json_build_object('number', m.number, 'customer', c.name) ORDER BY m.id) FROM "_mutation" m LEFT OUTER JOIN LATERAL (SELECT * FROM "public"."customers" WHERE m.customer_id = id LIMIT 1) c ON ('true')));

-- independent.prisma.1
SELECT "public"."orders"."id", "public"."orders"."number" FROM "public"."orders" WHERE "public"."orders"."placed_at" <= (SELECT "public"."orders"."placed_at" FROM "public"."orders" WHERE ("public"."orders"."id") = (5000)) ORDER BY "public"."orders"."placed_at" DESC LIMIT 10 OFFSET 1;

-- independent.prisma.2
SELECT "public"."products"."id", COALESCE("aggr_selection_0_reviews"."_aggr_count_reviews", 0) AS "_aggr_count_reviews" FROM "public"."products" LEFT JOIN (SELECT "public"."reviews"."product_id", COUNT(*) AS "_aggr_count_reviews" FROM "public"."reviews" WHERE 1=1 GROUP BY "public"."reviews"."product_id") AS "aggr_selection_0_reviews" ON ("public"."products"."id" = "aggr_selection_0_reviews"."product_id") WHERE ("public"."products"."id" = 250 AND 1=1) LIMIT 1 OFFSET 0;

-- independent.prisma.3
SELECT "public"."customers"."id" FROM "public"."customers" WHERE ("public"."customers"."id") IN (SELECT "t1"."customer_id" FROM "public"."reviews" AS "t1" LEFT JOIN "public"."products" AS "j2" ON ("j2"."id") = ("t1"."product_id") WHERE ("j2"."sku" = 'SKU-19' AND ("j2"."id" IS NOT NULL) AND "t1"."customer_id" IS NOT NULL)) ORDER BY "public"."customers"."id" ASC OFFSET 0;

-- independent.prisma.4
SELECT "t1"."id", "orders_items"."__prisma_data__" AS "items" FROM "public"."orders" AS "t1" LEFT JOIN LATERAL (SELECT COALESCE(JSONB_AGG("__prisma_data__"), '[]') AS "__prisma_data__" FROM (SELECT "t4"."__prisma_data__" FROM (SELECT JSONB_BUILD_OBJECT('id', "t3"."id", 'product', "items_product"."__prisma_data__") AS "__prisma_data__", "t3"."id" FROM (SELECT "t2".* FROM "public"."items" AS "t2" WHERE "t1"."id" = "t2"."order_id") AS "t3" LEFT JOIN LATERAL (SELECT JSONB_BUILD_OBJECT('sku', "t6"."sku") AS "__prisma_data__" FROM "public"."products" AS "t6" WHERE "t3"."product_id" = "t6"."id" LIMIT 1) AS "items_product" ON true) AS "t4" ORDER BY "t4"."id" ASC) AS "t5") AS "orders_items" ON true WHERE "t1"."customer_id" = 1111 ORDER BY "t1"."id" ASC;

-- independent.prisma.5
SELECT COUNT(*) AS "_count$_all" FROM (SELECT "public"."orders"."id" FROM "public"."orders" WHERE ("public"."orders"."coupon" = 'SAVE40' AND NOT EXISTS (SELECT "t0"."order_id" FROM "public"."items" AS "t0" WHERE ((NOT "t0"."quantity" >= 2) AND ("public"."orders"."id") = ("t0"."order_id") AND "t0"."order_id" IS NOT NULL))) OFFSET 0) AS "sub";

-- independent.prisma.6
SELECT "public"."items"."id", "public"."items"."quantity" FROM "public"."items" WHERE (("public"."items"."order_id" = 10 AND "public"."items"."product_id" = 20) OR ("public"."items"."order_id" = 11 AND "public"."items"."product_id" = 23) OR ("public"."items"."order_id" = 900 AND "public"."items"."product_id" = 1800)) OFFSET 0;

-- independent.orms.1
SELECT DISTINCT "distinctAlias"."o_id" AS "ids_o_id" FROM (SELECT "o"."id" AS "o_id", "o"."number" AS "o_number", "i"."id" AS "i_id" FROM "orders" "o" LEFT JOIN "items" "i" ON "i"."order_id" = "o"."id" WHERE "o"."customer_id" = 47) "distinctAlias" ORDER BY "o_id" ASC LIMIT 10;

-- independent.orms.2
SELECT "product".*, "reviews"."rating" AS "reviews.rating" FROM (SELECT "product"."id", "product"."sku" FROM "products" AS "product" WHERE "product"."category_id" = 210 AND (SELECT "product_id" FROM "reviews" WHERE "reviews"."product_id" = "product"."id" LIMIT 1) IS NOT NULL ORDER BY "product"."id" LIMIT 5) AS "product" INNER JOIN "reviews" ON "product"."id" = "reviews"."product_id";

-- independent.orms.3
SELECT t.id, s.id, s.sku FROM (SELECT o.id FROM orders AS o WHERE o.status = 'paid' ORDER BY o.id LIMIT 10 OFFSET 20) AS t LEFT JOIN (SELECT i.id, i.order_id, p.sku FROM items AS i INNER JOIN products AS p ON i.product_id = p.id) AS s ON t.id = s.order_id ORDER BY t.id, s.id;

-- independent.orms.4
select o1_0.id, c1_0.email, i1_0.quantity from orders o1_0 join customers c1_0 on c1_0.id=o1_0.customer_id left join items i1_0 on o1_0.id=i1_0.order_id where lower(c1_0.name)=lower('Name 1400') and o1_0.placed_at between '2023-01-01' and '2023-12-31' order by o1_0.id, i1_0.id offset 0 rows fetch first 20 rows only;

-- independent.orms.5
SELECT c.id, t.number FROM customers AS c LEFT JOIN (SELECT r.number, r.customer_id FROM (SELECT o.number, o.customer_id, ROW_NUMBER() OVER (PARTITION BY o.customer_id ORDER BY o.placed_at DESC) AS row FROM orders AS o) AS r WHERE r.row <= 1) AS t ON c.id = t.customer_id WHERE c.id = 930;

-- independent.queues.1
UPDATE jobs SET state = 'running', worker = 'w9' WHERE id = (SELECT id FROM jobs WHERE state = 'ready' AND queue = 'mail' ORDER BY priority, id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id, order_id;

-- independent.queues.2
WITH next AS (SELECT id FROM jobs WHERE state = 'ready' AND run_at <= '2024-01-02 12:00Z' ORDER BY run_at LIMIT 10 FOR UPDATE SKIP LOCKED) UPDATE jobs j SET state = 'running', worker = 'w10' FROM next WHERE j.id = next.id RETURNING j.id, j.queue;

-- independent.queues.3
DELETE FROM jobs WHERE id IN (SELECT id FROM jobs WHERE state = 'done' AND run_at < '2024-01-01 12:00Z' ORDER BY run_at LIMIT 5);

-- independent.queues.4
UPDATE jobs SET state = 'ready', worker = NULL, run_at = run_at + (priority + 1) * interval '1 minute' WHERE state = 'running' AND worker <> ALL (ARRAY['w0', 'w1', 'w2']) RETURNING id, run_at;

-- independent.queues.5
SELECT j.id, o.number FROM jobs j JOIN orders o ON o.id = j.order_id WHERE j.state = 'ready' AND j.queue = 'billing' AND o.status = 'shipped' ORDER BY j.priority, j.id LIMIT 5 FOR UPDATE OF j SKIP LOCKED;

-- independent.queues.6
INSERT INTO jobs (id, queue, state, priority, run_at, order_id) SELECT 100000 + o.id, 'billing', 'ready', 0, timestamptz '2024-02-01', o.id FROM orders o WHERE o.status = 'pending' AND NOT EXISTS (SELECT 1 FROM jobs j WHERE j.order_id = o.id AND j.queue = 'billing') RETURNING id;

-- independent.queues.7
SELECT j.id FROM jobs j WHERE j.state = 'ready' AND j.queue = 'export' AND NOT EXISTS (SELECT 1 FROM jobs busy WHERE busy.order_id = j.order_id AND busy.state = 'running') ORDER BY j.priority, j.id LIMIT 3 FOR NO KEY UPDATE SKIP LOCKED;

-- independent.locks.1
SELECT p.id, p.stock FROM products p WHERE p.id IN (SELECT product_id FROM items WHERE order_id = 662) ORDER BY p.id FOR UPDATE;

-- independent.locks.2
SELECT o.id, c.is_active FROM orders o JOIN customers c ON c.id = o.customer_id WHERE o.number = 'N993' FOR UPDATE OF o NOWAIT FOR SHARE OF c;

-- independent.upserts.1
INSERT INTO items (id, order_id, product_id, quantity, price) SELECT 90001, 10, id, 2, price FROM products WHERE sku = 'SKU-20' ON CONFLICT (order_id, product_id) DO UPDATE SET quantity = items.quantity + excluded.quantity RETURNING id, quantity;

-- independent.upserts.2
WITH made AS (INSERT INTO categories (id, parent_id, slug, name) VALUES (9001, 3, 'cat-18', 'Again') ON CONFLICT (slug) DO NOTHING RETURNING id) SELECT id FROM made UNION ALL SELECT id FROM categories WHERE slug = 'cat-18' LIMIT 1;

-- independent.upserts.3
INSERT INTO customers (id, email, name, country, is_active, created_at) SELECT id, email, name, 'C1', true, '2024-01-01' FROM unnest(ARRAY[9001, 9002], ARRAY['user5@example.com', 'new@example.com'], ARRAY['Five', 'New']) u (id, email, name) ON CONFLICT (email) DO UPDATE SET name = excluded.name WHERE customers.name IS DISTINCT FROM excluded.name RETURNING id, name;

-- independent.upserts.4
WITH copy AS (INSERT INTO orders (id, number, customer_id, status, total, placed_at) SELECT 90001, 'R' || id, customer_id, 'pending', total, '2024-01-01' FROM orders WHERE number = 'N2500' RETURNING id) INSERT INTO items (id, order_id, product_id, quantity, price) SELECT 100000 + i.id, copy.id, i.product_id, i.quantity, p.price FROM copy, items i JOIN products p ON p.id = i.product_id WHERE i.order_id = 2500 RETURNING id, price;

-- independent.writes.1
UPDATE products p SET stock = p.stock - i.quantity FROM items i JOIN orders o ON o.id = i.order_id WHERE p.id = i.product_id AND o.number = 'N1324' RETURNING p.id, old.stock, new.stock;

-- independent.writes.2
UPDATE orders o SET total = (SELECT coalesce(sum(quantity * price), 0) FROM items WHERE order_id = o.id) WHERE o.customer_id = 1700 RETURNING id, total;

-- independent.writes.3
UPDATE products p SET price = v.price, details = p.details || '{"sale": true}' FROM (VALUES ('SKU-1', 9.99), ('SKU-22', 19.99), ('SKU-333', 29.99)) v (sku, price) WHERE p.sku = v.sku;

-- independent.writes.4
UPDATE orders o SET total = s.amount FROM (SELECT order_id, sum(quantity * price) AS amount FROM items WHERE order_id BETWEEN 700 AND 703 GROUP BY order_id) s WHERE s.order_id = o.id AND o.total <> s.amount;

-- independent.writes.5
DELETE FROM reviews r USING customers c WHERE c.id = r.customer_id AND c.email = 'user1300@example.com' RETURNING r.id;

-- independent.writes.6
DELETE FROM items i USING orders o, products p WHERE o.id = i.order_id AND p.id = i.product_id AND o.status = 'pending' AND p.stock < 10 RETURNING i.id;

-- independent.writes.7
DELETE FROM reviews WHERE id IN (SELECT id FROM (SELECT id, row_number() OVER (PARTITION BY product_id ORDER BY created_at DESC) AS n FROM reviews WHERE product_id IN (8, 9, 10)) ranked WHERE n > 1);

-- independent.writes.8
WITH lines AS (DELETE FROM items WHERE order_id = 1986 RETURNING product_id, quantity), restocked AS (UPDATE products p SET stock = stock + l.quantity FROM lines l WHERE p.id = l.product_id RETURNING p.id) UPDATE orders SET status = 'cancelled' WHERE id = 1986 RETURNING (SELECT count(*) FROM restocked);

-- independent.writes.9
DELETE FROM customers c WHERE c.id BETWEEN 2500 AND 2530 AND NOT c.is_active AND NOT EXISTS (SELECT 1 FROM orders WHERE customer_id = c.id) AND NOT EXISTS (SELECT 1 FROM reviews WHERE customer_id = c.id) RETURNING id;

-- independent.merge.1
MERGE INTO products p USING (VALUES ('SKU-40', 5), ('SKU-new', 7)) d (sku, units) ON p.sku = d.sku WHEN MATCHED THEN UPDATE SET stock = p.stock + d.units WHEN NOT MATCHED THEN INSERT (id, sku, name, category_id, price, stock, tags, details) VALUES (9001, d.sku, 'New', 1, 1, d.units, '{}', '{}') RETURNING merge_action(), p.id, p.stock;

-- independent.merge.2
MERGE INTO items t USING (SELECT product_id, quantity, price FROM items WHERE order_id = 1405) s ON t.order_id = 4 AND t.product_id = s.product_id WHEN MATCHED THEN UPDATE SET quantity = t.quantity + s.quantity WHEN NOT MATCHED THEN INSERT (id, order_id, product_id, quantity, price) VALUES (200000 + s.product_id, 4, s.product_id, s.quantity, s.price);

-- independent.merge.3
MERGE INTO jobs j USING (SELECT o.id, o.status FROM orders o JOIN customers c ON c.id = o.customer_id WHERE c.email = 'user663@example.com') o ON j.order_id = o.id WHEN MATCHED AND j.state = 'done' THEN DELETE WHEN MATCHED THEN UPDATE SET priority = 0 WHEN NOT MATCHED THEN DO NOTHING;

-- independent.admin.1
SELECT o.id, o.number FROM orders o WHERE o.customer_id = 840 AND o.placed_at::date >= '2023-03-01' AND extract(isodow FROM o.placed_at) < 6 ORDER BY CASE o.status WHEN 'pending' THEN 0 WHEN 'paid' THEN 1 ELSE 2 END, o.id;

-- independent.admin.2
SELECT c.id, dup.id FROM customers c JOIN customers dup ON lower(dup.name) = lower(c.name) AND dup.id <> c.id WHERE c.id IN (15, 16, 17);

-- independent.admin.3
SELECT r.id, p.name, c.name FROM reviews r JOIN products p ON p.id = r.product_id JOIN customers c ON c.id = r.customer_id WHERE r.rating <= 2 AND r.body IS NOT NULL ORDER BY r.id DESC LIMIT 15;

-- independent.admin.4
SELECT id, sku FROM products WHERE retired_at IS NOT NULL ORDER BY retired_at DESC NULLS LAST LIMIT 10;

-- independent.admin.5
SELECT coalesce(max(id), 0) + 1 AS next_id, min(id) FROM items;

-- independent.admin.6
SELECT k.slug, EXISTS (SELECT 1 FROM categories child WHERE child.parent_id = k.id) AS has_children FROM categories k WHERE k.parent_id IS NULL ORDER BY k.slug;

-- independent.admin.7
SELECT o.number FROM customers c JOIN orders o ON o.customer_id = c.id WHERE (c.country, c.name) IN (('C1', 'Name 7'), ('C2', 'Name 14'));

-- independent.admin.8
SELECT p.sku, t.units FROM products p JOIN (SELECT i.product_id, sum(i.quantity) AS units FROM orders o JOIN items i ON i.order_id = o.id WHERE o.placed_at >= '2023-10-01' AND o.placed_at < '2023-10-01 06:00' GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 5) t ON t.product_id = p.id ORDER BY t.units DESC, p.id;

-- independent.admin.9
UPDATE products SET tags = array_append(array_remove(tags, 'tag310'), 'clearance') WHERE tags @> '{tag310}' AND category_id IN (SELECT id FROM categories WHERE parent_id = 62) RETURNING id, tags;
