-- Written by python -m bench.cliffs.orms. Change the query code, not this file.

-- django.filters.1
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE "customers"."id" = 77 LIMIT 21;

-- django.filters.2
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE "customers"."email" = 'user77@example.com' LIMIT 21;

-- django.filters.3
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE UPPER("customers"."email"::text) = UPPER('User77@Example.Com');

-- django.filters.4
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE "customers"."email"::text LIKE 'user77%';

-- django.filters.5
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE ("customers"."email" IN ('user77@example.com', 'user5@example.com') AND "customers"."is_active");

-- django.filters.6
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE LOWER("customers"."name") = 'name 77';

-- django.filters.7
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE ("customers"."country" = 'C7' AND "customers"."name" >= 'Name 9');

-- django.filters.8
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE ("customers"."email" = 'user77@example.com' OR "customers"."referrer_id" = 77);

-- django.filters.9
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE (UPPER("customers"."email"::text) = UPPER('user77@example.com') OR "customers"."id" = 5);

-- django.filters.10
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE "customers"."created_at" BETWEEN '2023-03-05 00:00:00+00:00'::timestamptz AND '2023-03-06 00:00:00+00:00'::timestamptz;

-- django.filters.11
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE UPPER("customers"."name"::text) LIKE UPPER('%me 777%');

-- django.filters.12
SELECT 1 AS "a" FROM "orders" WHERE "orders"."status" = 'pending' LIMIT 1;

-- django.filters.13
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."coupon" = 'SAVE7';

-- django.filters.14
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE ("orders"."coupon" IN ('SAVE7', 'SAVE8') AND "orders"."total" > 50);

-- django.filters.15
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE ("orders"."customer_id" = 77 AND "orders"."placed_at" BETWEEN '2023-01-01 00:00:00+00:00'::timestamptz AND '2023-12-31 23:59:59.999999+00:00'::timestamptz);

-- django.filters.16
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE ("orders"."customer_id" = 77 AND ("orders"."placed_at" AT TIME ZONE 'UTC')::date >= '2023-03-05'::date);

-- django.filters.17
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE (("orders"."customer_id" = 77 AND "orders"."status" = 'paid') OR ("orders"."customer_id" = 78 AND "orders"."status" = 'shipped'));

-- django.filters.18
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE ("orders"."number" = 'N77' OR "orders"."coupon" = 'SAVE7' OR "orders"."status" = 'pending');

-- django.filters.19
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."placed_at" < ('2023-03-05 00:00:00+00:00'::timestamptz - '62 days 0:00:00'::interval);

-- django.filters.20
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."number" IN ('N5', 'N6');

-- django.filters.21
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE "products"."tags" @> (ARRAY['tag77'])::text[];

-- django.filters.22
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE ("products"."stock" > 0 AND "products"."tags" && (ARRAY['tag77', 'tag78'])::text[]);

-- django.filters.23
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE "products"."details" @> '{"brand": "brand7"}'::jsonb;

-- django.filters.24
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE "products"."details" ? 'recalled';

-- django.filters.25
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE ("products"."details" ->> 'ean') IN ('E7', 'E8');

-- django.filters.26
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE "products"."retired_at" IS NOT NULL;

-- django.filters.27
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE ("products"."price" BETWEEN 10 AND 11 AND "products"."stock" < ("products"."price"));

-- django.filters.28
SELECT "items"."id", "items"."order_id", "items"."product_id", "items"."quantity", "items"."price" FROM "items" WHERE ("items"."order_id" IN (5, 6) AND "items"."product_id" IN (10, 12));

-- django.exclusions.1
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE NOT ("customers"."id" > 5);

-- django.exclusions.2
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE ("customers"."referrer_id" = 77 AND NOT (NOT "customers"."is_active"));

-- django.exclusions.3
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE ("customers"."referrer_id" = 77 AND NOT (EXISTS(SELECT 1 AS "a" FROM "orders" U1 WHERE (U1."status" = 'paid' AND U1."customer_id" = ("customers"."id")) LIMIT 1)));

-- django.exclusions.4
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE ("customers"."country" = 'C7' AND NOT (EXISTS(SELECT 1 AS "a" FROM "reviews" U1 WHERE (U1."id" IS NOT NULL AND U1."customer_id" = ("customers"."id")) LIMIT 1)));

-- django.exclusions.5
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE ("customers"."referrer_id" = 77 AND NOT (EXISTS(SELECT 1 AS "a" FROM "orders" U1 INNER JOIN "items" U2 ON (U1."id" = U2."order_id") WHERE (U2."quantity" = 5 AND U1."customer_id" = ("customers"."id")) LIMIT 1)));

-- django.exclusions.6
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE NOT ("orders"."placed_at" >= '2023-01-02 00:00:00+00:00'::timestamptz);

-- django.exclusions.7
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE NOT (("orders"."id" < 70 OR "orders"."id" > 80));

-- django.exclusions.8
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE ("orders"."customer_id" = 77 AND NOT ("orders"."coupon" = 'SAVE7' AND "orders"."coupon" IS NOT NULL));

-- django.exclusions.9
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE ("orders"."status" = 'pending' AND NOT (EXISTS(SELECT 1 AS "a" FROM "jobs" U1 WHERE (U1."state" = 'done' AND U1."order_id" = ("orders"."id")) LIMIT 1)));

-- django.exclusions.10
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE ("orders"."status" = 'pending' AND NOT ("customers"."country" = 'C7'));

-- django.exclusions.11
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE ("customers"."email" = 'user77@example.com' AND NOT (EXISTS(SELECT 1 AS "a" FROM "items" U1 INNER JOIN "products" U2 ON (U1."product_id" = U2."id") WHERE (U2."sku" = 'SKU-154' AND U1."order_id" = ("orders"."id")) LIMIT 1)));

-- django.exclusions.12
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE NOT ("products"."retired_at" IS NULL);

-- django.exclusions.13
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE ("products"."category_id" = 77 AND NOT (EXISTS(SELECT 1 AS "a" FROM "reviews" U1 WHERE (U1."rating" < 3 AND U1."product_id" = ("products"."id")) LIMIT 1)));

-- django.exclusions.14
SELECT "categories"."id", "categories"."parent_id", "categories"."slug", "categories"."name" FROM "categories" WHERE ("categories"."parent_id" = 77 AND NOT (EXISTS(SELECT 1 AS "a" FROM "categories" U0 LEFT OUTER JOIN "categories" U1 ON (U0."id" = U1."parent_id") WHERE (U1."id" IS NULL AND U0."id" = ("categories"."id")) LIMIT 1)));

-- django.exclusions.15
SELECT "jobs"."id", "jobs"."queue", "jobs"."state", "jobs"."priority", "jobs"."run_at", "jobs"."worker", "jobs"."order_id" FROM "jobs" WHERE ("jobs"."worker" = 'w3' AND NOT ("jobs"."queue" = 'mail'));

-- django.joins.1
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE "customers"."email" = 'user77@example.com';

-- django.joins.2
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE UPPER("customers"."email"::text) = UPPER('user77@example.com');

-- django.joins.3
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") INNER JOIN "customers" T3 ON ("customers"."referrer_id" = T3."id") WHERE T3."email" = 'user77@example.com';

-- django.joins.4
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" INNER JOIN "items" ON ("orders"."id" = "items"."order_id") INNER JOIN "products" ON ("items"."product_id" = "products"."id") WHERE "products"."sku" = 'SKU-77';

-- django.joins.5
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" INNER JOIN "items" ON ("orders"."id" = "items"."order_id") INNER JOIN "products" ON ("items"."product_id" = "products"."id") INNER JOIN "categories" ON ("products"."category_id" = "categories"."id") WHERE ("categories"."slug" = 'cat-77' AND "orders"."status" = 'shipped');

-- django.joins.6
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" INNER JOIN "items" ON ("orders"."id" = "items"."order_id") INNER JOIN "products" ON ("items"."product_id" = "products"."id") INNER JOIN "items" T4 ON ("orders"."id" = T4."order_id") INNER JOIN "products" T5 ON (T4."product_id" = T5."id") WHERE ("products"."sku" = 'SKU-154' AND T5."sku" = 'SKU-155');

-- django.joins.7
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" INNER JOIN "jobs" ON ("orders"."id" = "jobs"."order_id") WHERE "jobs"."worker" = 'w3';

-- django.joins.8
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" LEFT OUTER JOIN "jobs" ON ("orders"."id" = "jobs"."order_id") WHERE ("jobs"."id" IS NULL AND "orders"."status" = 'pending');

-- django.joins.9
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE ("customers"."email" = 'user77@example.com' OR "orders"."number" = 'N5');

-- django.joins.10
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE "orders"."number" = 'N77' LIMIT 21;

-- django.joins.11
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at", T3."id", T3."email", T3."name", T3."country", T3."referrer_id", T3."is_active", T3."created_at" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") LEFT OUTER JOIN "customers" T3 ON ("customers"."referrer_id" = T3."id") WHERE "orders"."placed_at" BETWEEN '2023-03-05 00:00:00+00:00'::timestamptz AND '2023-03-06 00:00:00+00:00'::timestamptz;

-- django.joins.12
SELECT "items"."id", "items"."order_id", "items"."product_id", "items"."quantity", "items"."price", "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at", "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at", "categories"."id", "categories"."parent_id", "categories"."slug", "categories"."name" FROM "items" INNER JOIN "orders" ON ("items"."order_id" = "orders"."id") INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") INNER JOIN "products" ON ("items"."product_id" = "products"."id") INNER JOIN "categories" ON ("products"."category_id" = "categories"."id") WHERE "items"."order_id" = 77;

-- django.joins.13
SELECT "items"."id", "items"."order_id", "items"."product_id", "items"."quantity", "items"."price" FROM "items" INNER JOIN "orders" ON ("items"."order_id" = "orders"."id") INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") INNER JOIN "products" ON ("items"."product_id" = "products"."id") WHERE ("customers"."email" = 'user77@example.com' AND "items"."price" < ("products"."price"));

-- django.joins.14
SELECT "orders"."number" AS "order__number" FROM "items" INNER JOIN "products" ON ("items"."product_id" = "products"."id") INNER JOIN "orders" ON ("items"."order_id" = "orders"."id") WHERE "products"."tags" @> (ARRAY['tag77'])::text[];

-- django.joins.15
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" INNER JOIN "categories" ON ("products"."category_id" = "categories"."id") INNER JOIN "categories" T3 ON ("categories"."parent_id" = T3."id") INNER JOIN "categories" T4 ON (T3."parent_id" = T4."id") WHERE T4."slug" = 'cat-7';

-- django.joins.16
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" INNER JOIN "items" ON ("products"."id" = "items"."product_id") INNER JOIN "orders" ON ("items"."order_id" = "orders"."id") INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE "customers"."email" = 'user77@example.com';

-- django.joins.17
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" INNER JOIN "reviews" ON ("products"."id" = "reviews"."product_id") WHERE ("reviews"."customer_id" = 77 AND "reviews"."rating" >= 2);

-- django.joins.18
SELECT "reviews"."id", "reviews"."product_id", "reviews"."customer_id", "reviews"."rating", "reviews"."body", "reviews"."created_at" FROM "reviews" INNER JOIN "customers" ON ("reviews"."customer_id" = "customers"."id") INNER JOIN "orders" ON ("customers"."id" = "orders"."customer_id") WHERE ("orders"."status" = 'paid' AND "reviews"."product_id" = 77);

-- django.joins.19
SELECT "reviews"."id", "reviews"."product_id", "reviews"."customer_id", "reviews"."rating", "reviews"."body", "reviews"."created_at" FROM "reviews" INNER JOIN "customers" ON ("reviews"."customer_id" = "customers"."id") INNER JOIN "orders" ON ("customers"."id" = "orders"."customer_id") INNER JOIN "items" ON ("orders"."id" = "items"."order_id") WHERE ("items"."product_id" = ("reviews"."product_id") AND "reviews"."product_id" = 154);

-- django.joins.20
SELECT "jobs"."id", "jobs"."queue", "jobs"."state", "jobs"."priority", "jobs"."run_at", "jobs"."worker", "jobs"."order_id", "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "jobs" LEFT OUTER JOIN "orders" ON ("jobs"."order_id" = "orders"."id") LEFT OUTER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE "jobs"."state" = 'running';

-- django.joins.21
SELECT "categories"."id", "categories"."parent_id", "categories"."slug", "categories"."name", T2."id", T2."parent_id", T2."slug", T2."name", T3."id", T3."parent_id", T3."slug", T3."name", T4."id", T4."parent_id", T4."slug", T4."name" FROM "categories" LEFT OUTER JOIN "categories" T2 ON ("categories"."parent_id" = T2."id") LEFT OUTER JOIN "categories" T3 ON (T2."parent_id" = T3."id") LEFT OUTER JOIN "categories" T4 ON (T3."parent_id" = T4."id") WHERE "categories"."slug" = 'cat-777' LIMIT 21;

-- django.joins.22
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" INNER JOIN "customers" T2 ON ("customers"."id" = T2."referrer_id") INNER JOIN "customers" T3 ON (T2."id" = T3."referrer_id") WHERE T3."email" = 'user77@example.com';

-- django.joins.23
SELECT "customers"."email" AS "email", paid."number" AS "paid__number" FROM "customers" LEFT OUTER JOIN "orders" paid ON ("customers"."id" = paid."customer_id" AND (paid."status" = 'paid')) WHERE "customers"."referrer_id" = 77;

-- django.joins.24
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" INNER JOIN "orders" paid ON ("customers"."id" = paid."customer_id" AND (paid."status" = 'paid')) WHERE paid."number" = 'N77';

-- django.prefetches.1
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE "customers"."referrer_id" = 77;

-- django.prefetches.2
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."customer_id" IN (309, 310, 311);

-- django.prefetches.3
SELECT "items"."id", "items"."order_id", "items"."product_id", "items"."quantity", "items"."price" FROM "items" WHERE "items"."order_id" IN (308, 309, 310, 2308, 2309, 2310, 4308, 4309, 4310, 6308, 6309, 6310);

-- django.prefetches.4
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE ("products"."id") IN ((616), (617), (618), (619), (620), (621), (1815), (1816), (1817), (1818), (1819), (1820), (213), (214), (215), (216), (217), (218), (1412), (1413), (1414), (1415), (1416), (1417));

-- django.prefetches.5
SELECT "reviews"."id", "reviews"."product_id", "reviews"."customer_id", "reviews"."rating", "reviews"."body", "reviews"."created_at" FROM "reviews" WHERE "reviews"."customer_id" IN (309, 310, 311);

-- django.prefetches.6
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."customer_id" = 77;

-- django.prefetches.7
SELECT ("items"."order_id") AS "_prefetch_related_val_order_id", "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" INNER JOIN "items" ON ("products"."id" = "items"."product_id") WHERE "items"."order_id" IN (76, 2076, 4076, 6076);

-- django.prefetches.8
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE ("customers"."id") IN ((77));

-- django.prefetches.9
SELECT "jobs"."id", "jobs"."queue", "jobs"."state", "jobs"."priority", "jobs"."run_at", "jobs"."worker", "jobs"."order_id" FROM "jobs" WHERE "jobs"."order_id" IN (76, 2076, 4076, 6076);

-- django.prefetches.10
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE "products"."category_id" = 77;

-- django.prefetches.11
SELECT ("items"."product_id") AS "_prefetch_related_val_product_id", "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" INNER JOIN "items" ON ("orders"."id" = "items"."order_id") WHERE "items"."product_id" IN (76, 1076, 2076);

-- django.prefetches.12
SELECT "categories"."id", "categories"."parent_id", "categories"."slug", "categories"."name" FROM "categories" WHERE ("categories"."id") IN ((77));

-- django.prefetches.13
SELECT "categories"."id", "categories"."parent_id", "categories"."slug", "categories"."name" FROM "categories" WHERE "categories"."parent_id" IN (77);

-- django.prefetches.15
SELECT "col1", "col2", "col3", "col4", "col5", "col6" FROM ( SELECT * FROM ( SELECT "reviews"."id" AS "col1", "reviews"."product_id" AS "col2", "reviews"."customer_id" AS "col3", "reviews"."rating" AS "col4", "reviews"."body" AS "col5", "reviews"."created_at" AS "col6", ROW_NUMBER() OVER (PARTITION BY "reviews"."product_id" ORDER BY "reviews"."created_at" DESC) AS "qual0" FROM "reviews" WHERE "reviews"."product_id" IN (76, 1076, 2076) ORDER BY "reviews"."created_at" DESC ) "qualify" WHERE ("qual0" > 0 AND "qual0" <= 2) ) "qualify_mask" ORDER BY "col6" DESC;

-- django.prefetches.17
SELECT "_prefetch_related_val_order_id", "col1", "col2", "col3", "col4", "col5", "col6", "col7", "col8", "col9" FROM ( SELECT * FROM ( SELECT ("items"."order_id") AS "_prefetch_related_val_order_id", "products"."id" AS "col1", "products"."sku" AS "col2", "products"."name" AS "col3", "products"."category_id" AS "col4", "products"."price" AS "col5", "products"."stock" AS "col6", "products"."tags" AS "col7", "products"."details" AS "col8", "products"."retired_at" AS "col9", ROW_NUMBER() OVER (PARTITION BY "items"."order_id" ORDER BY "products"."price" DESC) AS "qual0" FROM "products" INNER JOIN "items" ON ("products"."id" = "items"."product_id") WHERE "items"."order_id" IN (76, 2076, 4076, 6076) ORDER BY "products"."price" DESC ) "qualify" WHERE ("qual0" > 0 AND "qual0" <= 1) ) "qualify_mask" ORDER BY "col5" DESC;

-- django.prefetches.18
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."status" = 'pending';

-- django.prefetches.19
SELECT "items"."id", "items"."order_id", "items"."product_id", "items"."quantity", "items"."price", "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "items" INNER JOIN "products" ON ("items"."product_id" = "products"."id") WHERE "items"."order_id" IN (331, 662, 993, 1324, 1655, 1986, 2317, 2648, 2979, 3310, 3641, 3972, 4303, 4634, 4965, 5296, 5627, 5958, 6289, 6620, 6951, 7282, 7613, 7944) ORDER BY "items"."id" ASC;

-- django.pages.1
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" ORDER BY "orders"."id" ASC LIMIT 1;

-- django.pages.2
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" ORDER BY "orders"."id" DESC LIMIT 1;

-- django.pages.3
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" ORDER BY "orders"."placed_at" DESC LIMIT 1;

-- django.pages.4
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."customer_id" = 77 ORDER BY "orders"."placed_at" ASC LIMIT 1;

-- django.pages.5
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" ORDER BY "orders"."placed_at" DESC, "orders"."id" DESC LIMIT 20 OFFSET 40;

-- django.pages.6
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."status" = 'shipped' ORDER BY "orders"."placed_at" DESC LIMIT 20;

-- django.pages.7
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") ORDER BY "orders"."placed_at" DESC LIMIT 20;

-- django.pages.8
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE "customers"."is_active" ORDER BY "orders"."id" ASC LIMIT 20;

-- django.pages.9
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."id" = 77 LIMIT 21;

-- django.pages.10
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE (("orders"."placed_at" = '2023-01-04 05:00:00+00:00'::timestamptz AND "orders"."id" > 77) OR "orders"."placed_at" > '2023-01-04 05:00:00+00:00'::timestamptz) ORDER BY "orders"."placed_at" ASC, "orders"."id" ASC LIMIT 1;

-- django.pages.12
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE ("orders"."customer_id" = 78 AND (("orders"."placed_at" = '2023-11-21 01:00:00+00:00'::timestamptz AND "orders"."id" < 7777) OR "orders"."placed_at" < '2023-11-21 01:00:00+00:00'::timestamptz)) ORDER BY "orders"."placed_at" DESC, "orders"."id" DESC LIMIT 1;

-- django.pages.13
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" ORDER BY "orders"."customer_id" ASC, "orders"."placed_at" ASC LIMIT 20;

-- django.pages.14
SELECT COUNT(*) AS "__count" FROM "orders" WHERE "orders"."status" = 'pending';

-- django.pages.15
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."status" = 'pending' ORDER BY "orders"."number" ASC LIMIT 10 OFFSET 10;

-- django.pages.16
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" ORDER BY UPPER("customers"."email") ASC LIMIT 20;

-- django.pages.17
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" ORDER BY LOWER("customers"."name") ASC, "customers"."id" ASC LIMIT 20;

-- django.pages.18
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE "customers"."country" = 'C7' ORDER BY "customers"."name" ASC, "customers"."id" ASC LIMIT 10;

-- django.pages.19
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at", T2."id", T2."email", T2."name", T2."country", T2."referrer_id", T2."is_active", T2."created_at" FROM "customers" LEFT OUTER JOIN "customers" T2 ON ("customers"."referrer_id" = T2."id") WHERE "customers"."id" > 2000 ORDER BY "customers"."id" ASC LIMIT 20;

-- django.pages.20
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE "products"."stock" > 0 ORDER BY "products"."price" ASC, "products"."id" ASC LIMIT 20;

-- django.pages.21
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" ORDER BY "products"."price" DESC NULLS FIRST LIMIT 5;

-- django.pages.22
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE "products"."tags" @> (ARRAY['common1'])::text[] ORDER BY "products"."id" ASC LIMIT 10;

-- django.pages.23
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE "products"."retired_at" IS NOT NULL ORDER BY "products"."retired_at" DESC LIMIT 5;

-- django.pages.24
SELECT "reviews"."id", "reviews"."product_id", "reviews"."customer_id", "reviews"."rating", "reviews"."body", "reviews"."created_at" FROM "reviews" INNER JOIN "products" ON ("reviews"."product_id" = "products"."id") WHERE "products"."sku" = 'SKU-77' ORDER BY "reviews"."created_at" DESC LIMIT 3;

-- django.pages.25
SELECT "items"."id", "items"."order_id", "items"."product_id", "items"."quantity", "items"."price", "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "items" INNER JOIN "orders" ON ("items"."order_id" = "orders"."id") INNER JOIN "products" ON ("items"."product_id" = "products"."id") ORDER BY "items"."id" DESC LIMIT 20;

-- django.pages.26
SELECT "jobs"."id", "jobs"."queue", "jobs"."state", "jobs"."priority", "jobs"."run_at", "jobs"."worker", "jobs"."order_id", "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "jobs" LEFT OUTER JOIN "orders" ON ("jobs"."order_id" = "orders"."id") ORDER BY "jobs"."id" DESC LIMIT 20;

-- django.distinct_rows.1
SELECT DISTINCT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" INNER JOIN "orders" ON ("customers"."id" = "orders"."customer_id") WHERE "orders"."status" = 'pending';

-- django.distinct_rows.2
SELECT COUNT(*) FROM (SELECT DISTINCT "customers"."id" AS "col1", "customers"."email" AS "col2", "customers"."name" AS "col3", "customers"."country" AS "col4", "customers"."referrer_id" AS "col5", "customers"."is_active" AS "col6", "customers"."created_at" AS "col7" FROM "customers" INNER JOIN "orders" ON ("customers"."id" = "orders"."customer_id") INNER JOIN "items" ON ("orders"."id" = "items"."order_id") INNER JOIN "products" ON ("items"."product_id" = "products"."id") WHERE "products"."sku" = 'SKU-77') subquery;

-- django.distinct_rows.3
SELECT DISTINCT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" INNER JOIN "orders" ON ("customers"."id" = "orders"."customer_id") WHERE "orders"."coupon" = 'SAVE7' ORDER BY "customers"."email" ASC LIMIT 5;

-- django.distinct_rows.4
SELECT DISTINCT "categories"."id", "categories"."parent_id", "categories"."slug", "categories"."name" FROM "categories" INNER JOIN "products" ON ("categories"."id" = "products"."category_id") INNER JOIN "items" ON ("products"."id" = "items"."product_id") INNER JOIN "orders" ON ("items"."order_id" = "orders"."id") WHERE "orders"."customer_id" = 77;

-- django.distinct_rows.5
SELECT DISTINCT "orders"."customer_id" AS "customer_id" FROM "orders" ORDER BY 1 ASC LIMIT 10;

-- django.distinct_rows.6
SELECT DISTINCT ON ("orders"."customer_id") "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."customer_id" IN (7, 77) ORDER BY "orders"."customer_id" ASC, "orders"."placed_at" DESC;

-- django.distinct_rows.7
SELECT DISTINCT ON ("orders"."customer_id") "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE "customers"."referrer_id" = 77 ORDER BY "orders"."customer_id" ASC, "orders"."placed_at" DESC;

-- django.distinct_rows.8
SELECT DISTINCT ON ("reviews"."product_id") "reviews"."id", "reviews"."product_id", "reviews"."customer_id", "reviews"."rating", "reviews"."body", "reviews"."created_at" FROM "reviews" ORDER BY "reviews"."product_id" ASC, "reviews"."created_at" DESC LIMIT 10;

-- django.distinct_rows.9
SELECT DISTINCT DATE_TRUNC('month', "orders"."placed_at" AT TIME ZONE 'UTC') AS "datefield" FROM "orders" WHERE ("orders"."customer_id" = 77 AND "orders"."placed_at" IS NOT NULL) ORDER BY 1 ASC;

-- django.distinct_rows.10
SELECT DISTINCT "products"."name" AS "name" FROM "products" INNER JOIN "categories" ON ("products"."category_id" = "categories"."id") WHERE "categories"."parent_id" = 77;

-- django.aggregates.1
SELECT COUNT(*) AS "__count" FROM "orders";

-- django.aggregates.2
SELECT MAX("orders"."placed_at") AS "placed_at__max" FROM "orders";

-- django.aggregates.3
SELECT MIN("orders"."id") AS "id__min", MAX("orders"."id") AS "id__max" FROM "orders";

-- django.aggregates.4
SELECT MAX("orders"."id") AS "id__max" FROM "orders" WHERE "orders"."status" = 'shipped';

-- django.aggregates.5
SELECT SUM("orders"."total") AS "total__sum", AVG("orders"."total") AS "total__avg" FROM "orders" WHERE "orders"."customer_id" = 77;

-- django.aggregates.6
SELECT SUM("__col1") FROM (SELECT "orders"."total" AS "__col1" FROM "orders" ORDER BY "orders"."placed_at" DESC LIMIT 10) subquery;

-- django.aggregates.7
SELECT "orders"."status" AS "status", COUNT("orders"."id") AS "id__count" FROM "orders" GROUP BY 1 ORDER BY 1 ASC;

-- django.aggregates.8
SELECT ("orders"."placed_at" AT TIME ZONE 'UTC')::date AS "day", COUNT(*) AS "n" FROM "orders" WHERE "orders"."placed_at" BETWEEN '2023-03-05 00:00:00+00:00'::timestamptz AND '2023-03-06 00:00:00+00:00'::timestamptz GROUP BY 1;

-- django.aggregates.9
SELECT DATE_TRUNC('month', "orders"."placed_at" AT TIME ZONE 'UTC') AS "m", SUM("orders"."total") AS "total__sum" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE "customers"."email" = 'user77@example.com' GROUP BY 1;

-- django.aggregates.10
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", SUM(("items"."price" * "items"."quantity")) AS "worth" FROM "orders" LEFT OUTER JOIN "items" ON ("orders"."id" = "items"."order_id") WHERE "orders"."customer_id" = 77 GROUP BY "orders"."id";

-- django.aggregates.11
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", STRING_AGG("products"."sku", ',' ORDER BY "products"."sku") AS "skus" FROM "orders" LEFT OUTER JOIN "items" ON ("orders"."id" = "items"."order_id") LEFT OUTER JOIN "products" ON ("items"."product_id" = "products"."id") WHERE "orders"."id" = 77 GROUP BY "orders"."id";

-- django.aggregates.12
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", COUNT("items"."id") AS "items__count" FROM "orders" LEFT OUTER JOIN "items" ON ("orders"."id" = "items"."order_id") GROUP BY "orders"."id" ORDER BY "orders"."id" ASC LIMIT 10;

-- django.aggregates.13
SELECT "orders"."customer_id" AS "customer_id", SUM("orders"."total") AS "total__sum" FROM "orders" GROUP BY 1 ORDER BY 1 ASC LIMIT 10;

-- django.aggregates.14
SELECT "orders"."customer_id" AS "customer_id", COUNT("orders"."id") AS "n" FROM "orders" WHERE "orders"."customer_id" = 77 GROUP BY 1 HAVING COUNT("orders"."id") > 1;

-- django.aggregates.15
SELECT MAX(UPPER("customers"."email")) AS "last" FROM "customers";

-- django.aggregates.16
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at", COUNT("orders"."id") FILTER (WHERE "orders"."status" = 'paid') AS "paid" FROM "customers" LEFT OUTER JOIN "orders" ON ("customers"."id" = "orders"."customer_id") WHERE "customers"."referrer_id" = 77 GROUP BY "customers"."id";

-- django.aggregates.17
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at", COUNT(DISTINCT "orders"."id") AS "n", COUNT(DISTINCT "reviews"."id") AS "m" FROM "customers" LEFT OUTER JOIN "orders" ON ("customers"."id" = "orders"."customer_id") LEFT OUTER JOIN "reviews" ON ("customers"."id" = "reviews"."customer_id") WHERE "customers"."referrer_id" = 77 GROUP BY "customers"."id";

-- django.aggregates.18
SELECT COUNT(*) FROM (SELECT "customers"."id" AS "col1" FROM "customers" LEFT OUTER JOIN "orders" ON ("customers"."id" = "orders"."customer_id") WHERE "customers"."referrer_id" = 77 GROUP BY 1 HAVING COUNT("orders"."id") >= 2) subquery;

-- django.aggregates.19
SELECT MAX("spent") FROM (SELECT SUM("orders"."total") AS "spent" FROM "customers" LEFT OUTER JOIN "orders" ON ("customers"."id" = "orders"."customer_id") WHERE "customers"."referrer_id" = 77 GROUP BY "customers"."id") subquery;

-- django.aggregates.20
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at", AVG("reviews"."rating") AS "reviews__rating__avg" FROM "products" INNER JOIN "categories" ON ("products"."category_id" = "categories"."id") LEFT OUTER JOIN "reviews" ON ("products"."id" = "reviews"."product_id") WHERE "categories"."slug" = 'cat-77' GROUP BY "products"."id";

-- django.aggregates.21
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at", ARRAY_AGG("items"."order_id" ORDER BY "items"."order_id") AS "ids" FROM "products" LEFT OUTER JOIN "items" ON ("products"."id" = "items"."product_id") WHERE "products"."sku" = 'SKU-77' GROUP BY "products"."id";

-- django.aggregates.22
SELECT "products"."category_id" AS "product__category", SUM("items"."quantity") AS "quantity__sum" FROM "items" INNER JOIN "orders" ON ("items"."order_id" = "orders"."id") INNER JOIN "products" ON ("items"."product_id" = "products"."id") WHERE "orders"."placed_at" BETWEEN '2023-03-05 00:00:00+00:00'::timestamptz AND '2023-03-06 00:00:00+00:00'::timestamptz GROUP BY 1;

-- django.aggregates.23
SELECT "reviews"."rating" AS "rating", COUNT("reviews"."id") AS "id__count" FROM "reviews" WHERE "reviews"."product_id" = 77 GROUP BY 1;

-- django.exists.1
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE EXISTS(SELECT 1 AS "a" FROM "orders" U0 WHERE (U0."customer_id" = ("customers"."id") AND U0."number" = 'N77') LIMIT 1);

-- django.exists.2
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE EXISTS(SELECT 1 AS "a" FROM "orders" U0 WHERE (U0."customer_id" = ("customers"."id") AND U0."status" = 'pending') LIMIT 1);

-- django.exists.3
SELECT COUNT(*) AS "__count" FROM "customers" WHERE EXISTS(SELECT 1 AS "a" FROM "orders" U0 WHERE (U0."customer_id" = ("customers"."id") AND U0."placed_at" BETWEEN '2023-03-05 00:00:00+00:00'::timestamptz AND '2023-03-06 00:00:00+00:00'::timestamptz) LIMIT 1);

-- django.exists.4
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE (EXISTS(SELECT 1 AS "a" FROM "orders" U0 WHERE U0."customer_id" = ("customers"."id") LIMIT 1) AND "customers"."referrer_id" = 77);

-- django.exists.5
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE (NOT EXISTS(SELECT 1 AS "a" FROM "orders" U0 WHERE U0."customer_id" = ("customers"."id") LIMIT 1) AND "customers"."created_at" BETWEEN '2023-03-05 00:00:00+00:00'::timestamptz AND '2023-03-06 00:00:00+00:00'::timestamptz);

-- django.exists.6
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE EXISTS(SELECT 1 AS "a" FROM "orders" U0 WHERE U0."customer_id" = ("customers"."id") LIMIT 1) ORDER BY "customers"."id" ASC LIMIT 10;

-- django.exists.7
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE EXISTS(SELECT 1 AS "a" FROM "orders" U0 INNER JOIN "items" U2 ON (U0."id" = U2."order_id") INNER JOIN "products" U3 ON (U2."product_id" = U3."id") WHERE (U0."customer_id" = ("customers"."id") AND U3."sku" = 'SKU-77') LIMIT 1);

-- django.exists.8
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE EXISTS(SELECT 1 AS "a" FROM "orders" V0 WHERE (V0."customer_id" = ("customers"."id") AND EXISTS(SELECT 1 AS "a" FROM "items" U0 WHERE (U0."order_id" = (V0."id") AND U0."product_id" = 77) LIMIT 1)) LIMIT 1);

-- django.exists.9
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at", EXISTS(SELECT 1 AS "a" FROM "orders" U0 WHERE U0."customer_id" = ("customers"."id") LIMIT 1) AS "has_orders" FROM "customers" ORDER BY "customers"."created_at" DESC LIMIT 10;

-- django.exists.10
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at", EXISTS(SELECT 1 AS "a" FROM "orders" U0 WHERE (U0."customer_id" = ("customers"."id") AND U0."coupon" = 'SAVE7') LIMIT 1) AS "used" FROM "customers" WHERE EXISTS(SELECT 1 AS "a" FROM "orders" U0 WHERE (U0."customer_id" = ("customers"."id") AND U0."coupon" = 'SAVE7') LIMIT 1);

-- django.exists.11
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE ((NOT "customers"."is_active" OR EXISTS(SELECT 1 AS "a" FROM "orders" U0 WHERE U0."customer_id" = ("customers"."id") LIMIT 1)) AND "customers"."referrer_id" = 77);

-- django.exists.12
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE EXISTS(SELECT 1 AS "a" FROM "customers" U0 WHERE (U0."id" = ("orders"."customer_id") AND U0."email" = 'user77@example.com') LIMIT 1);

-- django.exists.13
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE (EXISTS(SELECT 1 AS "a" FROM "items" U0 WHERE U0."order_id" = ("orders"."id") LIMIT 1) AND EXISTS(SELECT 1 AS "a" FROM "customers" U0 WHERE (U0."id" = ("orders"."customer_id") AND U0."referrer_id" = 77) LIMIT 1));

-- django.exists.14
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE EXISTS(SELECT 1 AS "a" FROM "items" U0 WHERE (U0."order_id" = ("orders"."id") AND U0."product_id" = 77) LIMIT 1);

-- django.exists.15
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE (NOT EXISTS(SELECT 1 AS "a" FROM "jobs" U0 WHERE U0."order_id" = ("orders"."id") LIMIT 1) AND "orders"."status" = 'pending');

-- django.exists.16
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE (NOT EXISTS(SELECT 1 AS "a" FROM "orders" U0 WHERE (U0."customer_id" = ("orders"."customer_id") AND U0."placed_at" > ("orders"."placed_at")) LIMIT 1) AND "customers"."referrer_id" = 77);

-- django.exists.17
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE EXISTS(SELECT 1 AS "a" FROM "reviews" U0 INNER JOIN "customers" U2 ON (U0."customer_id" = U2."id") WHERE (U0."product_id" = ("products"."id") AND U2."email" = 'user77@example.com') LIMIT 1);

-- django.exists.18
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE NOT EXISTS(SELECT 1 AS "a" FROM "reviews" U0 WHERE (U0."product_id" = ("products"."id") AND U0."rating" = 1) LIMIT 1) ORDER BY "products"."price" ASC LIMIT 10;

-- django.exists.19
SELECT "reviews"."id", "reviews"."product_id", "reviews"."customer_id", "reviews"."rating", "reviews"."body", "reviews"."created_at", EXISTS(SELECT 1 AS "a" FROM "items" U0 INNER JOIN "orders" U1 ON (U0."order_id" = U1."id") WHERE (U1."customer_id" = ("reviews"."customer_id") AND U0."product_id" = ("reviews"."product_id")) LIMIT 1) AS "is_verified" FROM "reviews" WHERE "reviews"."product_id" = 77;

-- django.subqueries.1
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."customer_id" IN (SELECT U0."id" FROM "customers" U0 WHERE U0."referrer_id" = 77);

-- django.subqueries.2
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."customer_id" = (SELECT U0."id" AS "pk" FROM "customers" U0 WHERE U0."email" = 'user77@example.com');

-- django.subqueries.3
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."customer_id" IN (SELECT "customers"."id" FROM "customers" ORDER BY "customers"."created_at" ASC LIMIT 3);

-- django.subqueries.4
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."id" IN (SELECT U0."order_id" AS "order" FROM "items" U0 INNER JOIN "products" U1 ON (U0."product_id" = U1."id") WHERE U1."sku" = 'SKU-77');

-- django.subqueries.5
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE ("orders"."id" = 5 OR "orders"."customer_id" = (SELECT U0."id" AS "pk" FROM "customers" U0 WHERE U0."email" = 'user77@example.com' LIMIT 1));

-- django.subqueries.6
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE "orders"."placed_at" > (SELECT U0."placed_at" AS "placed_at" FROM "orders" U0 WHERE U0."number" = 'N7990' LIMIT 1);

-- django.subqueries.7
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE ("orders"."customer_id" = 77 AND NOT ("orders"."id" IN (SELECT U0."id" AS "pk" FROM "jobs" U0 WHERE U0."worker" = 'w3')));

-- django.subqueries.8
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", (SELECT U0."email" AS "email" FROM "customers" U0 WHERE U0."id" = ("orders"."customer_id")) AS "email" FROM "orders" WHERE "orders"."status" = 'pending';

-- django.subqueries.9
SELECT "items"."id", "items"."order_id", "items"."product_id", "items"."quantity", "items"."price" FROM "items" WHERE "items"."order_id" IN (SELECT V0."id" FROM "orders" V0 WHERE V0."customer_id" IN (SELECT U0."id" FROM "customers" U0 WHERE U0."email" = 'user77@example.com'));

-- django.subqueries.10
SELECT "items"."id", "items"."order_id", "items"."product_id", "items"."quantity", "items"."price" FROM "items" WHERE ("items"."order_id" IN (SELECT U0."id" FROM "orders" U0 WHERE U0."coupon" = 'SAVE7') AND "items"."product_id" IN (SELECT U0."id" FROM "products" U0 WHERE U0."stock" > 5));

-- django.subqueries.11
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at", (SELECT U0."number" AS "number" FROM "orders" U0 WHERE U0."customer_id" = ("customers"."id") ORDER BY U0."placed_at" DESC LIMIT 1) AS "last" FROM "customers" ORDER BY "customers"."id" ASC LIMIT 20;

-- django.subqueries.12
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE ("customers"."country" = 'C7' AND (SELECT U0."status" AS "status" FROM "orders" U0 WHERE U0."customer_id" = ("customers"."id") ORDER BY U0."placed_at" DESC LIMIT 1) = 'paid');

-- django.subqueries.13
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at", (SELECT SUM(U0."total") AS "spent" FROM "orders" U0 WHERE U0."customer_id" = ("customers"."id") GROUP BY U0."customer_id") AS "spent" FROM "customers" WHERE "customers"."referrer_id" = 77 ORDER BY 8 DESC, "customers"."id" ASC;

-- django.subqueries.14
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at", COALESCE((SELECT COUNT(*) AS "n" FROM "reviews" U0 WHERE U0."product_id" = ("products"."id") GROUP BY U0."product_id"), 0) AS "n" FROM "products" WHERE "products"."category_id" = 77;

-- django.subqueries.15
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at", ARRAY(SELECT JSON_OBJECT((('rating')::text) VALUE U0."rating", (('by')::text) VALUE U2."name" RETURNING JSONB) AS "json" FROM "reviews" U0 INNER JOIN "customers" U2 ON (U0."customer_id" = U2."id") WHERE U0."product_id" = ("products"."id") ORDER BY U0."id" ASC) AS "shown" FROM "products" WHERE "products"."sku" = 'SKU-77';

-- django.subqueries.16
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" INNER JOIN "categories" ON ("products"."category_id" = "categories"."id") WHERE ("categories"."parent_id" = 77 AND "products"."id" = (SELECT U0."id" AS "pk" FROM "products" U0 WHERE U0."category_id" = ("products"."category_id") ORDER BY U0."price" ASC LIMIT 1));

-- django.subqueries.17
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE ("products"."price" >= (SELECT AVG(U0."price") AS "mean" FROM "products" U0 WHERE U0."category_id" = ("products"."category_id") GROUP BY U0."category_id") AND "products"."tags" @> (ARRAY['tag77'])::text[]);

-- django.subqueries.18
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE "products"."category_id" IN (SELECT U0."id" FROM "categories" U0 WHERE (U0."slug" = 'cat-77' OR U0."parent_id" = 77));

-- django.subqueries.19
SELECT "products"."id", "products"."sku", "products"."name", "products"."category_id", "products"."price", "products"."stock", "products"."tags", "products"."details", "products"."retired_at" FROM "products" WHERE "products"."id" IN (SELECT U0."product_id" AS "product" FROM "items" U0 INNER JOIN "orders" U1 ON (U0."order_id" = U1."id") WHERE U1."customer_id" = 77 GROUP BY 1 HAVING SUM(U0."quantity") > 2);

-- django.subqueries.20
SELECT "items"."id", "items"."order_id", "items"."product_id", "items"."quantity", "items"."price" FROM "items" WHERE "items"."order_id" IN (SELECT DISTINCT ON (U0."customer_id") U0."id" AS "pk" FROM "orders" U0 WHERE U0."status" = 'pending' ORDER BY U0."customer_id" ASC, 1 ASC);

-- django.unions.1
(SELECT "orders"."id" AS "col1", "orders"."number" AS "col2", "orders"."customer_id" AS "col3", "orders"."status" AS "col4", "orders"."total" AS "col5", "orders"."coupon" AS "col6", "orders"."placed_at" AS "col7" FROM "orders" WHERE "orders"."customer_id" = 77) UNION (SELECT "orders"."id" AS "col1", "orders"."number" AS "col2", "orders"."customer_id" AS "col3", "orders"."status" AS "col4", "orders"."total" AS "col5", "orders"."coupon" AS "col6", "orders"."placed_at" AS "col7" FROM "orders" WHERE "orders"."status" = 'pending');

-- django.unions.2
(SELECT "orders"."id" AS "col1", "orders"."number" AS "col2", "orders"."customer_id" AS "col3", "orders"."status" AS "col4", "orders"."total" AS "col5", "orders"."coupon" AS "col6", "orders"."placed_at" AS "col7" FROM "orders" WHERE "orders"."customer_id" = 77) UNION ALL (SELECT "orders"."id" AS "col1", "orders"."number" AS "col2", "orders"."customer_id" AS "col3", "orders"."status" AS "col4", "orders"."total" AS "col5", "orders"."coupon" AS "col6", "orders"."placed_at" AS "col7" FROM "orders" WHERE "orders"."status" = 'pending') ORDER BY "col7" DESC LIMIT 5;

-- django.unions.3
SELECT COUNT(*) FROM ((SELECT "orders"."id" AS "col1", "orders"."number" AS "col2", "orders"."customer_id" AS "col3", "orders"."status" AS "col4", "orders"."total" AS "col5", "orders"."coupon" AS "col6", "orders"."placed_at" AS "col7" FROM "orders" WHERE "orders"."customer_id" = 77) UNION (SELECT "orders"."id" AS "col1", "orders"."number" AS "col2", "orders"."customer_id" AS "col3", "orders"."status" AS "col4", "orders"."total" AS "col5", "orders"."coupon" AS "col6", "orders"."placed_at" AS "col7" FROM "orders" WHERE "orders"."status" = 'pending')) subquery;

-- django.unions.4
(SELECT 1 AS "a" FROM "orders" WHERE "orders"."customer_id" = 77) UNION (SELECT 1 AS "a" FROM "orders" WHERE "orders"."status" = 'pending') LIMIT 1;

-- django.unions.5
(SELECT "orders"."id" AS "col1", "orders"."number" AS "col2", "orders"."customer_id" AS "col3", "orders"."status" AS "col4", "orders"."total" AS "col5", "orders"."coupon" AS "col6", "orders"."placed_at" AS "col7" FROM "orders" WHERE "orders"."customer_id" = 77) INTERSECT (SELECT "orders"."id" AS "col1", "orders"."number" AS "col2", "orders"."customer_id" AS "col3", "orders"."status" AS "col4", "orders"."total" AS "col5", "orders"."coupon" AS "col6", "orders"."placed_at" AS "col7" FROM "orders" WHERE "orders"."placed_at" BETWEEN '2023-03-05 00:00:00+00:00'::timestamptz AND '2023-03-06 00:00:00+00:00'::timestamptz);

-- django.unions.6
(SELECT "orders"."id" AS "col1", "orders"."number" AS "col2", "orders"."customer_id" AS "col3", "orders"."status" AS "col4", "orders"."total" AS "col5", "orders"."coupon" AS "col6", "orders"."placed_at" AS "col7" FROM "orders" WHERE "orders"."status" = 'pending') EXCEPT (SELECT "orders"."id" AS "col1", "orders"."number" AS "col2", "orders"."customer_id" AS "col3", "orders"."status" AS "col4", "orders"."total" AS "col5", "orders"."coupon" AS "col6", "orders"."placed_at" AS "col7" FROM "orders" WHERE "orders"."coupon" = 'SAVE7');

-- django.unions.7
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "orders" WHERE ("orders"."customer_id" = 77 OR "orders"."status" = 'pending');

-- django.unions.8
SELECT "items"."id", "items"."order_id", "items"."product_id", "items"."quantity", "items"."price" FROM "items" WHERE "items"."order_id" IN ((SELECT U0."id" AS "pk" FROM "orders" U0 WHERE U0."customer_id" = 77) UNION (SELECT U0."id" AS "pk" FROM "orders" U0 WHERE U0."status" = 'pending'));

-- django.unions.9
(SELECT "orders"."id" AS "col1", "orders"."number" AS "col2", "orders"."customer_id" AS "col3", "orders"."status" AS "col4", "orders"."total" AS "col5", "orders"."coupon" AS "col6", "orders"."placed_at" AS "col7" FROM "orders" ORDER BY "orders"."id" ASC LIMIT 3) UNION (SELECT "orders"."id" AS "col1", "orders"."number" AS "col2", "orders"."customer_id" AS "col3", "orders"."status" AS "col4", "orders"."total" AS "col5", "orders"."coupon" AS "col6", "orders"."placed_at" AS "col7" FROM "orders" ORDER BY "orders"."id" DESC LIMIT 3);

-- django.unions.10
(SELECT "orders"."placed_at" AS "placed_at" FROM "orders") UNION ALL (SELECT "customers"."created_at" AS "created_at" FROM "customers") ORDER BY 1 ASC LIMIT 10;

-- django.windows.1
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", ROW_NUMBER() OVER (PARTITION BY "orders"."customer_id" ORDER BY "orders"."placed_at" DESC) AS "place" FROM "orders" WHERE "orders"."customer_id" = 77;

-- django.windows.2
SELECT * FROM ( SELECT "orders"."id" AS "col1", "orders"."number" AS "col2", "orders"."customer_id" AS "col3", "orders"."status" AS "col4", "orders"."total" AS "col5", "orders"."coupon" AS "col6", "orders"."placed_at" AS "col7", ROW_NUMBER() OVER (PARTITION BY "orders"."customer_id" ORDER BY "orders"."placed_at" DESC) AS "place" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE "customers"."referrer_id" = 77 ) "qualify" WHERE "place" = 1;

-- django.windows.3
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", SUM("orders"."total") OVER (ORDER BY "orders"."placed_at") AS "so_far" FROM "orders" WHERE "orders"."customer_id" = 77;

-- django.windows.4
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", LAG("orders"."total", 1) OVER (ORDER BY "orders"."id") AS "before" FROM "orders" ORDER BY "orders"."id" ASC LIMIT 10;

-- django.windows.5
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", COUNT(*) OVER () AS "n" FROM "orders" WHERE "orders"."status" = 'pending' ORDER BY "orders"."id" ASC LIMIT 5;

-- django.windows.6
SELECT * FROM ( SELECT "products"."id" AS "col1", "products"."sku" AS "col2", "products"."name" AS "col3", "products"."category_id" AS "col4", "products"."price" AS "col5", "products"."stock" AS "col6", "products"."tags" AS "col7", "products"."details" AS "col8", "products"."retired_at" AS "col9", RANK() OVER (ORDER BY "products"."price") AS "rank" FROM "products" ) "qualify" WHERE "rank" <= 5;

-- django.windows.7
SELECT * FROM ( SELECT "products"."id" AS "col1", "products"."sku" AS "col2", "products"."name" AS "col3", "products"."category_id" AS "col4", "products"."price" AS "col5", "products"."stock" AS "col6", "products"."tags" AS "col7", "products"."details" AS "col8", "products"."retired_at" AS "col9", RANK() OVER (PARTITION BY "products"."category_id" ORDER BY "products"."price" DESC) AS "rank" FROM "products" INNER JOIN "categories" ON ("products"."category_id" = "categories"."id") WHERE "categories"."parent_id" = 77 ) "qualify" WHERE "rank" <= 2;

-- django.updates.1
UPDATE "products" SET "stock" = ("products"."stock" - 1) WHERE ("products"."sku" = 'SKU-77' AND "products"."stock" > 0);

-- django.updates.2
UPDATE "products" SET "price" = ("products"."price" * 2) WHERE "products"."id" IN (SELECT U0."id" FROM "products" U0 INNER JOIN "categories" U1 ON (U0."category_id" = U1."id") WHERE U1."slug" = 'cat-77');

-- django.updates.3
UPDATE "products" SET "stock" = GREATEST(("products"."stock" - 1), 0) WHERE "products"."id" IN (SELECT U0."id" FROM "products" U0 INNER JOIN "items" U1 ON (U0."id" = U1."product_id") WHERE U1."order_id" = 77);

-- django.updates.4
UPDATE "products" SET "retired_at" = '2024-01-01 17:00:00+00:00'::timestamptz WHERE "products"."tags" @> (ARRAY['tag77'])::text[];

-- django.updates.5
SELECT "products"."id", "products"."stock" FROM "products" WHERE "products"."id" IN (5, 6, 7);

-- django.updates.6
UPDATE "products" SET "stock" = (CASE WHEN ("products"."id" = 5) THEN 55 WHEN ("products"."id" = 6) THEN 66 WHEN ("products"."id" = 7) THEN 77 ELSE NULL END)::integer WHERE "products"."id" IN (5, 6, 7);

-- django.updates.7
UPDATE "orders" SET "status" = 'returned' WHERE "orders"."id" IN (SELECT U0."id" FROM "orders" U0 INNER JOIN "customers" U1 ON (U0."customer_id" = U1."id") WHERE (U1."email" = 'user77@example.com' AND U0."status" = 'shipped'));

-- django.updates.8
UPDATE "orders" SET "status" = 'held' WHERE EXISTS(SELECT 1 AS "a" FROM "items" U0 WHERE (U0."order_id" = ("orders"."id") AND U0."product_id" = 77) LIMIT 1);

-- django.updates.9
UPDATE "orders" SET "total" = (SELECT SUM(U0."price") AS "worth" FROM "items" U0 WHERE U0."order_id" = ("orders"."id") GROUP BY U0."order_id") WHERE "orders"."customer_id" = 77;

-- django.updates.10
UPDATE "customers" SET "is_active" = false WHERE "customers"."id" IN (SELECT U0."id" FROM "customers" U0 LEFT OUTER JOIN "reviews" U2 ON (U0."id" = U2."customer_id") WHERE (U0."referrer_id" = 77 AND U2."id" IS NULL));

-- django.updates.11
SELECT "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "customers" WHERE "customers"."email" = 'user77@example.com' LIMIT 21 FOR UPDATE;

-- django.updates.12
UPDATE "customers" SET "name" = 'New', "created_at" = '2022-01-13 20:00:00+00:00'::timestamptz WHERE "customers"."id" = 77;

-- django.updates.13
INSERT INTO "items" ("id", "order_id", "product_id", "quantity", "price") VALUES (90001, 77, 154, 9, 1) ON CONFLICT DO NOTHING;

-- django.updates.14
INSERT INTO "items" ("id", "order_id", "product_id", "quantity", "price") VALUES (90001, 77, 154, 9, 1) ON CONFLICT("order_id", "product_id") DO UPDATE SET "quantity" = EXCLUDED."quantity" RETURNING "items"."id";

-- django.deletes.1
SELECT "reviews"."id", "reviews"."product_id", "reviews"."customer_id", "reviews"."rating", "reviews"."body", "reviews"."created_at" FROM "reviews" WHERE "reviews"."id" = 77 LIMIT 21;

-- django.deletes.2
DELETE FROM "reviews" WHERE "reviews"."id" IN (77);

-- django.deletes.3
DELETE FROM "reviews" WHERE "reviews"."id" IN (SELECT U0."id" FROM "reviews" U0 INNER JOIN "customers" U1 ON (U0."customer_id" = U1."id") WHERE U1."email" = 'user77@example.com');

-- django.deletes.4
DELETE FROM "reviews" WHERE "reviews"."id" IN (SELECT U0."id" FROM "reviews" U0 INNER JOIN "products" U1 ON (U0."product_id" = U1."id") INNER JOIN "categories" U2 ON (U1."category_id" = U2."id") WHERE (U2."slug" = 'cat-77' AND U0."rating" < 4));

-- django.deletes.5
DELETE FROM "reviews" WHERE EXISTS(SELECT 1 AS "a" FROM "products" U0 WHERE (U0."id" = ("reviews"."product_id") AND U0."sku" = 'SKU-78') LIMIT 1);

-- django.deletes.6
DELETE FROM "items" WHERE "items"."order_id" IN (SELECT U0."id" FROM "orders" U0 WHERE U0."status" = 'pending');

-- django.deletes.8
DELETE FROM "items" WHERE ("items"."order_id" = 77 AND "items"."product_id" IN (154));

-- django.deletes.9
DELETE FROM "jobs" WHERE "jobs"."id" IN (SELECT U0."id" FROM "jobs" U0 WHERE U0."state" = 'done' ORDER BY U0."run_at" ASC LIMIT 10);

-- django.queues.1
SELECT "jobs"."id", "jobs"."queue", "jobs"."state", "jobs"."priority", "jobs"."run_at", "jobs"."worker", "jobs"."order_id" FROM "jobs" WHERE ("jobs"."state" = 'ready' AND "jobs"."queue" = 'mail') ORDER BY "jobs"."priority" ASC, "jobs"."id" ASC LIMIT 5 FOR UPDATE SKIP LOCKED;

-- django.queues.2
SELECT "jobs"."id", "jobs"."queue", "jobs"."state", "jobs"."priority", "jobs"."run_at", "jobs"."worker", "jobs"."order_id", "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at" FROM "jobs" LEFT OUTER JOIN "orders" ON ("jobs"."order_id" = "orders"."id") WHERE ("jobs"."state" = 'ready' AND "jobs"."queue" = 'mail') ORDER BY "jobs"."priority" ASC, "jobs"."id" ASC LIMIT 5 FOR UPDATE OF "jobs" SKIP LOCKED;

-- django.queues.3
SELECT "jobs"."id", "jobs"."queue", "jobs"."state", "jobs"."priority", "jobs"."run_at", "jobs"."worker", "jobs"."order_id" FROM "jobs" WHERE ("jobs"."state" = 'ready' AND "jobs"."run_at" <= '2024-01-01 17:00:00+00:00'::timestamptz) ORDER BY "jobs"."run_at" ASC LIMIT 1 FOR UPDATE SKIP LOCKED;

-- django.queues.4
SELECT "jobs"."id", "jobs"."queue", "jobs"."state", "jobs"."priority", "jobs"."run_at", "jobs"."worker", "jobs"."order_id" FROM "jobs" WHERE ("jobs"."state" = 'ready' AND "jobs"."queue" IN ('mail', 'export')) ORDER BY "jobs"."run_at" ASC LIMIT 5;

-- django.queues.5
SELECT MIN("jobs"."run_at") AS "run_at__min" FROM "jobs" WHERE "jobs"."state" = 'ready';

-- django.queues.6
SELECT "orders"."id", "orders"."number", "orders"."customer_id", "orders"."status", "orders"."total", "orders"."coupon", "orders"."placed_at", "customers"."id", "customers"."email", "customers"."name", "customers"."country", "customers"."referrer_id", "customers"."is_active", "customers"."created_at" FROM "orders" INNER JOIN "customers" ON ("orders"."customer_id" = "customers"."id") WHERE "orders"."number" = 'N77' LIMIT 21 FOR UPDATE NOWAIT;

-- django.queues.7
UPDATE "jobs" SET "worker" = 'w9' WHERE "jobs"."id" IN (SELECT U0."id" FROM "jobs" U0 WHERE (U0."state" = 'ready' AND U0."queue" = 'mail') ORDER BY U0."priority" ASC, U0."id" ASC LIMIT 5 FOR UPDATE SKIP LOCKED);

-- django.queues.8
UPDATE "jobs" SET "state" = 'ready', "worker" = NULL WHERE ("jobs"."run_at" < '2024-01-01 17:00:00+00:00'::timestamptz AND "jobs"."state" = 'running');

-- sqlalchemy.filters.1
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE customers.email = 'user88@example.com'::VARCHAR;

-- sqlalchemy.filters.2
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE upper(customers.email) = upper('user88@example.com'::VARCHAR);

-- sqlalchemy.filters.3
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE lower(customers.name) IN ('name 7'::VARCHAR, 'name 8'::VARCHAR);

-- sqlalchemy.filters.4
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE (customers.email LIKE 'user88'::VARCHAR || '%');

-- sqlalchemy.filters.5
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE customers.email LIKE 'user88@%'::VARCHAR AND customers.is_active IS true;

-- sqlalchemy.filters.6
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE customers.id = ANY ('{5,6,7}'::int2[]);

-- sqlalchemy.filters.7
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE customers.id = CAST('88'::BIGINT AS BIGINT);

-- sqlalchemy.filters.8
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE customers.referrer_id IS NULL AND customers.id < 30::INTEGER;

-- sqlalchemy.filters.9
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE (customers.country, customers.name) IN (('C7', 'Name 49'), ('C8', 'Name 56'));

-- sqlalchemy.filters.10
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE 'user88@example.com'::VARCHAR IS NULL OR customers.email = 'user88@example.com'::VARCHAR;

-- sqlalchemy.filters.11
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.id IN (NULL) AND (1 != 1);

-- sqlalchemy.filters.12
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.id IN (NULL) AND (1 != 1) OR orders.customer_id = 88::INTEGER;

-- sqlalchemy.filters.13
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE NOT (orders.customer_id != 88::INTEGER OR orders.status = 'paid'::VARCHAR);

-- sqlalchemy.filters.14
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.placed_at BETWEEN '2023-03-05 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE AND '2023-03-06 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE;

-- sqlalchemy.filters.15
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.placed_at BETWEEN '2023-03-05 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE AND '2023-03-05 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE + '5:00:00'::interval;

-- sqlalchemy.filters.16
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.placed_at > now() - '1 day 0:00:00'::interval;

-- sqlalchemy.filters.17
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.placed_at < date_trunc('year'::VARCHAR, '2023-03-05 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE) + '9:00:00'::interval;

-- sqlalchemy.filters.18
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.customer_id = coalesce(NULL, 88::INTEGER);

-- sqlalchemy.filters.19
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.number = concat('N'::VARCHAR, '88'::VARCHAR);

-- sqlalchemy.filters.20
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.coupon IS NOT NULL AND orders.coupon >= 'SAVE8'::VARCHAR;

-- sqlalchemy.filters.21
SELECT products.id, products.sku, products.name, products.category_id, products.price, products.stock, products.tags, products.details, products.retired_at FROM products WHERE (products.details ->> 'ean'::TEXT) = 'E88'::VARCHAR;

-- sqlalchemy.filters.22
SELECT products.id, products.sku, products.name, products.category_id, products.price, products.stock, products.tags, products.details, products.retired_at FROM products WHERE products.details @> '{"brand": "brand8"}'::jsonb::JSONB AND products.stock > 0::INTEGER;

-- sqlalchemy.filters.23
SELECT products.id, products.sku, products.name, products.category_id, products.price, products.stock, products.tags, products.details, products.retired_at FROM products WHERE (products.tags @> '{tag88}'::TEXT[]) OR products.sku = 'SKU-5'::VARCHAR;

-- sqlalchemy.filters.24
SELECT products.id, products.sku, products.name, products.category_id, products.price, products.stock, products.tags, products.details, products.retired_at FROM products WHERE products.price < 2::INTEGER;

-- sqlalchemy.filters.25
SELECT items.id, items.order_id, items.product_id, items.quantity, items.price FROM items WHERE (items.order_id, items.product_id) IN ((5, 10), (6, 12));

-- sqlalchemy.filters.26
SELECT items.id, items.order_id, items.product_id, items.quantity, items.price FROM items WHERE (items.order_id, items.product_id) = (5::INTEGER, 10::INTEGER);

-- sqlalchemy.joins.1
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders JOIN customers ON customers.id = orders.customer_id WHERE customers.email = 'user88@example.com'::VARCHAR;

-- sqlalchemy.joins.2
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders JOIN items AS items_1 ON orders.id = items_1.order_id JOIN products ON products.id = items_1.product_id WHERE (products.details ->> 'ean'::TEXT) = 'E88'::VARCHAR;

-- sqlalchemy.joins.3
SELECT orders.number, customers.name FROM orders, customers WHERE orders.customer_id = customers.id AND customers.id = 88::INTEGER;

-- sqlalchemy.joins.4
SELECT customers.name, orders.number FROM customers LEFT OUTER JOIN orders ON customers.id = orders.customer_id WHERE orders.number = 'N88'::VARCHAR;

-- sqlalchemy.joins.5
SELECT customers.name, orders.number FROM customers LEFT OUTER JOIN orders ON customers.id = orders.customer_id AND orders.total > 99::INTEGER WHERE customers.referrer_id = 88::INTEGER;

-- sqlalchemy.joins.6
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers LEFT OUTER JOIN reviews ON customers.id = reviews.customer_id WHERE reviews.id IS NULL AND customers.created_at BETWEEN '2023-03-05 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE AND '2023-03-06 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE;

-- sqlalchemy.joins.7
SELECT orders.number, jobs.state FROM orders FULL OUTER JOIN jobs ON orders.id = jobs.order_id WHERE orders.number = 'N88'::VARCHAR;

-- sqlalchemy.joins.8
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders LEFT OUTER JOIN jobs ON orders.id = jobs.order_id WHERE orders.customer_id = 88::INTEGER;

-- sqlalchemy.joins.9
SELECT categories.slug FROM categories JOIN products ON categories.id = products.category_id JOIN items ON products.id = items.product_id JOIN orders ON orders.id = items.order_id JOIN customers ON customers.id = orders.customer_id WHERE customers.email = 'user88@example.com'::VARCHAR;

-- sqlalchemy.joins.10
SELECT orders.id, reviews.id AS id_1 FROM orders JOIN reviews ON reviews.customer_id = orders.customer_id WHERE orders.customer_id = 88::INTEGER;

-- sqlalchemy.joins.11
SELECT orders.id, reviews.id AS id_1 FROM orders JOIN reviews ON reviews.customer_id = orders.customer_id WHERE orders.customer_id IN (8::INTEGER, 88::INTEGER);

-- sqlalchemy.joins.12
SELECT jobs.id, orders.id AS id_1 FROM jobs JOIN orders ON orders.number = ('N'::VARCHAR || CAST(jobs.id AS VARCHAR)) WHERE jobs.worker = 'w3'::VARCHAR;

-- sqlalchemy.joins.13
SELECT reviews.id, orders.id AS id_1 FROM reviews JOIN orders ON orders.placed_at BETWEEN reviews.created_at AND reviews.created_at + '2:00:00'::interval WHERE reviews.product_id = 88::INTEGER;

-- sqlalchemy.joins.14
SELECT items_1.product_id, count(*) AS count_1 FROM items AS items_1 JOIN items ON items.order_id = items_1.order_id WHERE items.product_id = 88::INTEGER GROUP BY items_1.product_id;

-- sqlalchemy.joins.15
SELECT customers.id, customers_1.id AS id_1 FROM customers JOIN customers AS customers_1 ON lower(customers_1.name) = lower(customers.name) WHERE customers.email = 'user88@example.com'::VARCHAR;

-- sqlalchemy.joins.16
SELECT customers.id, customers_1.id AS id_1 FROM customers JOIN customers AS customers_1 ON customers_1.id = customers.referrer_id OR customers_1.referrer_id = customers.id WHERE customers.email = 'user88@example.com'::VARCHAR;

-- sqlalchemy.joins.17
SELECT products.id, wanted.n FROM products JOIN (VALUES ('SKU-8'::VARCHAR, 1::INTEGER), ('SKU-9'::VARCHAR, 2::INTEGER)) AS wanted (sku, n) ON wanted.sku = products.sku;

-- sqlalchemy.joins.18
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders JOIN unnest(ARRAY[9::INTEGER, 5::INTEGER, 7::INTEGER]) WITH ORDINALITY AS anon_1(id, place) ON anon_1.id = orders.id ORDER BY anon_1.place;

-- sqlalchemy.loaders.1
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at, items_1.id AS id_1, items_1.order_id, items_1.product_id, items_1.quantity, items_1.price, orders_1.id AS id_2, orders_1.number, orders_1.customer_id, orders_1.status, orders_1.total, orders_1.coupon, orders_1.placed_at FROM customers LEFT OUTER JOIN orders AS orders_1 ON customers.id = orders_1.customer_id LEFT OUTER JOIN items AS items_1 ON orders_1.id = items_1.order_id WHERE customers.referrer_id = 88::INTEGER;

-- sqlalchemy.loaders.2
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at, items_1.id AS id_1, items_1.order_id, items_1.product_id, items_1.quantity, items_1.price, orders_1.id AS id_2, orders_1.number, orders_1.customer_id, orders_1.status, orders_1.total, orders_1.coupon, orders_1.placed_at FROM customers LEFT OUTER JOIN (orders AS orders_1 JOIN items AS items_1 ON orders_1.id = items_1.order_id) ON customers.id = orders_1.customer_id WHERE customers.referrer_id = 88::INTEGER;

-- sqlalchemy.loaders.3
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE customers.referrer_id = 88::INTEGER;

-- sqlalchemy.loaders.4
SELECT orders.customer_id, orders.id, orders.number, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.customer_id IN (353::INTEGER, 354::INTEGER, 355::INTEGER);

-- sqlalchemy.loaders.5
SELECT items.order_id, products.id, products.sku, products.name, products.category_id, products.price, products.stock, products.tags, products.details, products.retired_at FROM items JOIN products ON products.id = items.product_id WHERE items.order_id IN (352::INTEGER, 353::INTEGER, 354::INTEGER, 2352::INTEGER, 2353::INTEGER, 2354::INTEGER, 4352::INTEGER, 4353::INTEGER, 4354::INTEGER, 6352::INTEGER, 6353::INTEGER, 6354::INTEGER);

-- sqlalchemy.loaders.7
SELECT orders.id AS orders_id, orders.number AS orders_number, orders.customer_id AS orders_customer_id, orders.status AS orders_status, orders.total AS orders_total, orders.coupon AS orders_coupon, orders.placed_at AS orders_placed_at, anon_1.customers_id AS anon_1_customers_id FROM (SELECT customers.id AS customers_id FROM customers WHERE customers.referrer_id = 88::INTEGER) AS anon_1 JOIN orders ON anon_1.customers_id = orders.customer_id;

-- sqlalchemy.loaders.8
SELECT items.id AS items_id, items.order_id AS items_order_id, items.product_id AS items_product_id, items.quantity AS items_quantity, items.price AS items_price, orders_1.id AS orders_1_id FROM (SELECT customers.id AS customers_id FROM customers WHERE customers.referrer_id = 88::INTEGER) AS anon_1 JOIN orders AS orders_1 ON anon_1.customers_id = orders_1.customer_id JOIN items ON orders_1.id = items.order_id;

-- sqlalchemy.loaders.9
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at, reviews_1.id AS id_1, reviews_1.product_id, reviews_1.customer_id, reviews_1.rating, reviews_1.body, reviews_1.created_at AS created_at_1 FROM customers LEFT OUTER JOIN reviews AS reviews_1 ON customers.id = reviews_1.customer_id AND reviews_1.rating > 2::INTEGER WHERE customers.referrer_id = 88::INTEGER;

-- sqlalchemy.loaders.10
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at, customers.id AS id_1, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers JOIN orders ON customers.id = orders.customer_id WHERE customers.referrer_id = 88::INTEGER;

-- sqlalchemy.loaders.11
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at, customers_1.id AS id_1, customers_1.email, customers_1.name, customers_1.country, customers_1.referrer_id, customers_1.is_active, customers_1.created_at FROM orders LEFT OUTER JOIN customers AS customers_1 ON customers_1.id = orders.customer_id ORDER BY orders.placed_at DESC LIMIT 10::INTEGER;

-- sqlalchemy.loaders.12
SELECT anon_1.id, anon_1.number, anon_1.customer_id, anon_1.status, anon_1.total, anon_1.coupon, anon_1.placed_at, products_1.id AS id_1, products_1.sku, products_1.name, products_1.category_id, products_1.price, products_1.stock, products_1.tags, products_1.details, products_1.retired_at, items_1.id AS id_2, items_1.order_id, items_1.product_id, items_1.quantity, items_1.price AS price_1 FROM (SELECT orders.id AS id, orders.number AS number, orders.customer_id AS customer_id, orders.status AS status, orders.total AS total, orders.coupon AS coupon, orders.placed_at AS placed_at FROM orders ORDER BY orders.placed_at DESC LIMIT 10::INTEGER) AS anon_1 LEFT OUTER JOIN items AS items_1 ON anon_1.id = items_1.order_id LEFT OUTER JOIN products AS products_1 ON products_1.id = items_1.product_id ORDER BY anon_1.placed_at DESC;

-- sqlalchemy.loaders.13
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders ORDER BY orders.placed_at DESC LIMIT 10::INTEGER;

-- sqlalchemy.loaders.14
SELECT items.id AS items_id, items.order_id AS items_order_id, items.product_id AS items_product_id, items.quantity AS items_quantity, items.price AS items_price, anon_1.orders_id AS anon_1_orders_id FROM (SELECT orders.id AS orders_id FROM orders ORDER BY orders.placed_at DESC LIMIT 10::INTEGER) AS anon_1 JOIN items ON anon_1.orders_id = items.order_id;

-- sqlalchemy.loaders.16
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE customers.id IN (1::INTEGER, 2000::INTEGER, 1999::INTEGER, 1998::INTEGER, 1997::INTEGER, 1996::INTEGER, 1995::INTEGER, 1994::INTEGER, 1993::INTEGER, 1992::INTEGER);

-- sqlalchemy.loaders.17
SELECT reviews.customer_id, reviews.id, reviews.product_id, reviews.rating, reviews.body, reviews.created_at FROM reviews WHERE reviews.customer_id IN (1::INTEGER, 1992::INTEGER, 1993::INTEGER, 1994::INTEGER, 1995::INTEGER, 1996::INTEGER, 1997::INTEGER, 1998::INTEGER, 1999::INTEGER, 2000::INTEGER);

-- sqlalchemy.loaders.18
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at, products_1.id AS id_1, products_1.sku, products_1.name, products_1.category_id, products_1.price, products_1.stock, products_1.tags, products_1.details, products_1.retired_at FROM orders LEFT OUTER JOIN (items AS items_1 JOIN products AS products_1 ON products_1.id = items_1.product_id) ON orders.id = items_1.order_id WHERE orders.number = 'N88'::VARCHAR;

-- sqlalchemy.loaders.19
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.coupon = 'SAVE8'::VARCHAR;

-- sqlalchemy.loaders.20
SELECT customers.id AS customers_id, customers.email AS customers_email, customers.name AS customers_name, customers.country AS customers_country, customers.referrer_id AS customers_referrer_id, customers.is_active AS customers_is_active, customers.created_at AS customers_created_at, anon_1.orders_customer_id AS anon_1_orders_customer_id FROM (SELECT DISTINCT orders.customer_id AS orders_customer_id FROM orders WHERE orders.coupon = 'SAVE8'::VARCHAR) AS anon_1 JOIN customers ON customers.id = anon_1.orders_customer_id;

-- sqlalchemy.loaders.21
SELECT categories.id, categories.parent_id, categories.slug, categories.name, categories_1.id AS id_1, categories_1.parent_id AS parent_id_1, categories_1.slug AS slug_1, categories_1.name AS name_1, categories_2.id AS id_2, categories_2.parent_id AS parent_id_2, categories_2.slug AS slug_2, categories_2.name AS name_2 FROM categories LEFT OUTER JOIN categories AS categories_2 ON categories.id = categories_2.parent_id LEFT OUTER JOIN categories AS categories_1 ON categories_2.id = categories_1.parent_id WHERE categories.slug = 'cat-8'::VARCHAR;

-- sqlalchemy.pages.1
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE (orders.placed_at, orders.id) > ('2023-03-05 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE, 5::INTEGER) ORDER BY orders.placed_at, orders.id LIMIT 10::INTEGER;

-- sqlalchemy.pages.2
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE (orders.placed_at, orders.id) < ('2023-03-05 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE, 5::INTEGER) ORDER BY orders.placed_at DESC, orders.id DESC LIMIT 10::INTEGER;

-- sqlalchemy.pages.3
SELECT items.id, items.order_id, items.product_id, items.quantity, items.price FROM items WHERE (items.order_id, items.product_id) > (5000::INTEGER, 9::INTEGER) ORDER BY items.order_id, items.product_id LIMIT 10::INTEGER;

-- sqlalchemy.pages.4
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders ORDER BY orders.id OFFSET (30::INTEGER) ROWS FETCH FIRST (10::INTEGER) ROWS ONLY;

-- sqlalchemy.pages.5
SELECT orders.customer_id FROM orders ORDER BY orders.customer_id FETCH FIRST (5::INTEGER) ROWS WITH TIES;

-- sqlalchemy.pages.6
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at, customers.name FROM orders JOIN customers ON customers.id = orders.customer_id ORDER BY customers.id, orders.id LIMIT 10::INTEGER;

-- sqlalchemy.pages.7
SELECT customers.id, upper(customers.email) AS shout FROM customers ORDER BY shout LIMIT 10::INTEGER;

-- sqlalchemy.pages.8
SELECT products.id, products.sku, products.name, products.category_id, products.price, products.stock, products.tags, products.details, products.retired_at FROM products ORDER BY products.details ->> 'ean'::TEXT LIMIT 10::INTEGER;

-- sqlalchemy.pages.9
SELECT products.id, products.sku, products.name, products.category_id, products.price, products.stock, products.tags, products.details, products.retired_at FROM products JOIN categories ON categories.id = products.category_id WHERE categories.parent_id IS NOT NULL ORDER BY products.price LIMIT 10::INTEGER;

-- sqlalchemy.pages.10
SELECT count(*) AS count_1 FROM (SELECT orders.id AS id, orders.number AS number, orders.customer_id AS customer_id, orders.status AS status, orders.total AS total, orders.coupon AS coupon, orders.placed_at AS placed_at FROM orders WHERE orders.customer_id = 88::INTEGER ORDER BY orders.id) AS anon_1;

-- sqlalchemy.pages.11
SELECT count(*) AS count_1 FROM (SELECT items.id AS id FROM items LIMIT 101::INTEGER) AS anon_1;

-- sqlalchemy.aggregates.1
SELECT max(orders.id) + 1::INTEGER AS anon_1 FROM orders;

-- sqlalchemy.aggregates.2
SELECT coalesce(max(reviews.created_at), '2023-03-05 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE) AS coalesce_1 FROM reviews WHERE reviews.product_id = 88::INTEGER;

-- sqlalchemy.aggregates.3
SELECT min(products.price) AS min_1, max(products.price) AS max_1 FROM products WHERE products.stock > 0::INTEGER;

-- sqlalchemy.aggregates.4
SELECT min(lower(customers.name)) AS min_1 FROM customers;

-- sqlalchemy.aggregates.5
SELECT count(*) FILTER (WHERE orders.total > 99::INTEGER) AS anon_1, count(*) AS count_1 FROM orders WHERE orders.status = 'pending'::VARCHAR;

-- sqlalchemy.aggregates.6
SELECT array_agg(items.id ORDER BY items.id) AS array_agg_1 FROM items JOIN orders ON orders.id = items.order_id WHERE orders.customer_id = 88::INTEGER;

-- sqlalchemy.aggregates.7
SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY items.price) AS percentile_disc_1 FROM items WHERE items.product_id = 88::INTEGER;

-- sqlalchemy.aggregates.8
SELECT orders.customer_id, sum(orders.total) AS sum_1 FROM orders GROUP BY orders.customer_id HAVING orders.customer_id = 88::INTEGER;

-- sqlalchemy.aggregates.9
SELECT orders.status, count(*) AS count_1 FROM orders WHERE orders.placed_at BETWEEN '2023-03-05 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE AND '2023-03-06 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE GROUP BY ROLLUP(orders.status);

-- sqlalchemy.aggregates.10
SELECT customers.country, sum(orders.total) AS sum_1 FROM customers JOIN orders ON customers.id = orders.customer_id GROUP BY customers.country;

-- sqlalchemy.relations.1
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE EXISTS (SELECT 1 FROM orders WHERE customers.id = orders.customer_id AND orders.number = 'N88'::VARCHAR);

-- sqlalchemy.relations.2
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE EXISTS (SELECT 1 FROM orders WHERE customers.id = orders.customer_id AND (EXISTS (SELECT 1 FROM items WHERE orders.id = items.order_id AND (EXISTS (SELECT 1 FROM products WHERE products.id = items.product_id AND products.sku = 'SKU-88'::VARCHAR)))));

-- sqlalchemy.relations.3
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE (EXISTS (SELECT 1 FROM reviews WHERE customers.id = reviews.customer_id)) AND (EXISTS (SELECT 1 FROM orders WHERE customers.id = orders.customer_id AND orders.coupon = 'SAVE8'::VARCHAR));

-- sqlalchemy.relations.4
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE NOT (EXISTS (SELECT 1 FROM reviews WHERE customers.id = reviews.customer_id)) AND (EXISTS (SELECT 1 FROM orders WHERE customers.id = orders.customer_id AND orders.status = 'pending'::VARCHAR));

-- sqlalchemy.relations.5
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE EXISTS (SELECT 1 FROM customers AS customers_1 WHERE customers_1.id = customers.referrer_id AND customers_1.email = 'user88@example.com'::VARCHAR);

-- sqlalchemy.relations.6
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE customers.referrer_id = 88::INTEGER AND ((EXISTS (SELECT 1 FROM orders WHERE customers.id = orders.customer_id)) OR (EXISTS (SELECT 1 FROM reviews WHERE customers.id = reviews.customer_id)));

-- sqlalchemy.relations.7
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE customers.referrer_id = 88::INTEGER AND NOT (EXISTS (SELECT 1 FROM orders WHERE customers.id = orders.customer_id AND NOT (EXISTS (SELECT 1 FROM items WHERE orders.id = items.order_id))));

-- sqlalchemy.relations.8
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE NOT (EXISTS (SELECT 1 FROM reviews WHERE customers.id = reviews.customer_id)) ORDER BY customers.id DESC LIMIT 10::INTEGER;

-- sqlalchemy.relations.9
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE EXISTS (SELECT 1 FROM customers WHERE customers.id = orders.customer_id AND customers.email = 'user88@example.com'::VARCHAR);

-- sqlalchemy.relations.10
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE EXISTS (SELECT 1 FROM products, items WHERE orders.id = items.order_id AND products.id = items.product_id AND products.category_id = 88::INTEGER);

-- sqlalchemy.relations.11
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE (EXISTS (SELECT 1 FROM products, items WHERE orders.id = items.order_id AND products.id = items.product_id AND (products.tags @> '{tag88}'::TEXT[]))) AND (EXISTS (SELECT 1 FROM customers WHERE customers.id = orders.customer_id AND customers.is_active = true));

-- sqlalchemy.relations.12
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders JOIN customers ON customers.id = orders.customer_id WHERE customers.is_active AND (EXISTS (SELECT 1 FROM items WHERE orders.id = items.order_id AND items.product_id = 88::INTEGER));

-- sqlalchemy.relations.13
SELECT items.id, items.order_id, items.product_id, items.quantity, items.price FROM items JOIN products ON products.id = items.product_id WHERE EXISTS (SELECT 1 FROM orders WHERE orders.id = items.order_id AND (EXISTS (SELECT 1 FROM customers WHERE customers.id = orders.customer_id AND customers.email = 'user88@example.com'::VARCHAR)));

-- sqlalchemy.relations.14
SELECT jobs.id, jobs.queue, jobs.state, jobs.priority, jobs.run_at, jobs.worker, jobs.order_id FROM jobs LEFT OUTER JOIN orders ON orders.id = jobs.order_id WHERE EXISTS (SELECT 1 FROM orders WHERE orders.id = jobs.order_id AND orders.customer_id = 88::INTEGER);

-- sqlalchemy.relations.15
SELECT categories.id, categories.parent_id, categories.slug, categories.name FROM categories WHERE EXISTS (SELECT 1 FROM products WHERE categories.id = products.category_id AND (EXISTS (SELECT 1 FROM reviews WHERE products.id = reviews.product_id AND reviews.customer_id = 88::INTEGER)));

-- sqlalchemy.relations.16
SELECT EXISTS (SELECT * FROM orders WHERE orders.customer_id = 88::INTEGER AND orders.status = 'paid'::VARCHAR) AS anon_1;

-- sqlalchemy.relations.17
SELECT EXISTS (SELECT items.id, items.order_id, items.product_id, items.quantity, items.price FROM items JOIN orders ON orders.id = items.order_id WHERE orders.number = 'N88'::VARCHAR) AS anon_1;

-- sqlalchemy.subqueries.1
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.customer_id IN (SELECT customers.id FROM customers WHERE customers.referrer_id = 88::INTEGER);

-- sqlalchemy.subqueries.2
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.customer_id IN (SELECT DISTINCT customers.id FROM customers WHERE customers.referrer_id = 88::INTEGER) AND orders.total > 50::INTEGER;

-- sqlalchemy.subqueries.3
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.customer_id = ANY (SELECT customers.id FROM customers WHERE customers.referrer_id = 88::INTEGER);

-- sqlalchemy.subqueries.4
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.customer_id = ANY (array((SELECT customers.id FROM customers WHERE customers.referrer_id = 88::INTEGER)));

-- sqlalchemy.subqueries.5
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.customer_id IN ((SELECT customers.id FROM customers WHERE customers.email = 'user88@example.com'::VARCHAR), 5::INTEGER);

-- sqlalchemy.subqueries.6
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.customer_id = (SELECT customers.id FROM customers WHERE customers.email = 'user88@example.com'::VARCHAR) OR orders.coupon = 'SAVE8'::VARCHAR;

-- sqlalchemy.subqueries.7
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.status = 'pending'::VARCHAR AND (orders.customer_id NOT IN (SELECT customers.id FROM customers WHERE customers.referrer_id = 88::INTEGER));

-- sqlalchemy.subqueries.8
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.id = (SELECT max(orders.id) AS max_1 FROM orders);

-- sqlalchemy.subqueries.9
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.id > (SELECT max(orders.id) - 5::INTEGER AS anon_1 FROM orders);

-- sqlalchemy.subqueries.10
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE (orders.customer_id, orders.placed_at) IN (SELECT orders.customer_id, max(orders.placed_at) AS max_1 FROM orders WHERE orders.customer_id IN (8::INTEGER, 88::INTEGER) GROUP BY orders.customer_id);

-- sqlalchemy.subqueries.11
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.customer_id = 88::INTEGER AND orders.total > ALL (SELECT items.price FROM items WHERE items.order_id = orders.id);

-- sqlalchemy.subqueries.12
SELECT customers.name, (SELECT count(*) AS count_1 FROM orders WHERE orders.customer_id = customers.id) AS anon_1 FROM customers WHERE customers.id IN (8::INTEGER, 88::INTEGER);

-- sqlalchemy.subqueries.13
SELECT customers.id, customers.email, customers.name, customers.country, customers.referrer_id, customers.is_active, customers.created_at FROM customers WHERE customers.created_at BETWEEN '2023-03-05 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE AND '2023-03-06 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE AND (SELECT count(*) AS count_1 FROM orders WHERE orders.customer_id = customers.id) = 0::INTEGER;

-- sqlalchemy.subqueries.14
SELECT customers.id, CASE WHEN customers.is_active THEN (SELECT max(orders.placed_at) AS max_1 FROM orders WHERE orders.customer_id = customers.id) END AS anon_1 FROM customers ORDER BY customers.email LIMIT 10::INTEGER;

-- sqlalchemy.subqueries.15
SELECT reviews.id, reviews.product_id, reviews.customer_id, reviews.rating, reviews.body, reviews.created_at FROM reviews JOIN products ON products.id = reviews.product_id WHERE reviews.customer_id IN (SELECT customers.id FROM customers WHERE customers.referrer_id = 88::INTEGER) AND products.stock > 0::INTEGER;

-- sqlalchemy.laterals.1
SELECT customers.name, anon_1.number FROM customers JOIN LATERAL (SELECT orders.id AS id, orders.number AS number, orders.total AS total FROM orders WHERE orders.customer_id = customers.id ORDER BY orders.placed_at DESC LIMIT 2::INTEGER) AS anon_1 ON true WHERE customers.referrer_id = 88::INTEGER;

-- sqlalchemy.laterals.2
SELECT customers.name, anon_1.number FROM customers LEFT OUTER JOIN LATERAL (SELECT orders.id AS id, orders.number AS number, orders.total AS total FROM orders WHERE orders.customer_id = customers.id ORDER BY orders.placed_at DESC LIMIT 2::INTEGER) AS anon_1 ON true ORDER BY customers.id, anon_1.id LIMIT 10::INTEGER;

-- sqlalchemy.laterals.3
SELECT customers.name, anon_1.number FROM customers JOIN LATERAL (SELECT orders.id AS id, orders.number AS number, orders.total AS total FROM orders WHERE orders.customer_id = customers.id ORDER BY orders.placed_at DESC LIMIT 2::INTEGER) AS anon_1 ON true JOIN items ON items.order_id = anon_1.id WHERE customers.email = 'user88@example.com'::VARCHAR;

-- sqlalchemy.laterals.4
SELECT customers.name FROM customers JOIN LATERAL (SELECT orders.id AS id, orders.number AS number, orders.total AS total FROM orders WHERE orders.customer_id = customers.id) AS anon_1 ON true WHERE anon_1.number = 'N88'::VARCHAR;

-- sqlalchemy.laterals.5
SELECT customers.name, anon_1.total FROM customers LEFT OUTER JOIN LATERAL (SELECT orders.id AS id, orders.number AS number, orders.total AS total FROM orders WHERE orders.customer_id = customers.id) AS anon_1 ON true WHERE customers.id = 88::INTEGER;

-- sqlalchemy.laterals.6
SELECT products.sku, anon_1.mean FROM products JOIN LATERAL (SELECT avg(reviews.rating) AS mean FROM reviews WHERE reviews.product_id = products.id) AS anon_1 ON true WHERE products.category_id = 88::INTEGER;

-- sqlalchemy.laterals.7
SELECT products.id, anon_1.tag FROM products JOIN LATERAL unnest(products.tags) AS anon_1(tag) ON true WHERE products.sku = 'SKU-88'::VARCHAR;

-- sqlalchemy.laterals.8
SELECT queues.name, anon_1.id FROM (VALUES ('mail'::VARCHAR), ('export'::VARCHAR)) AS queues (name) JOIN LATERAL (SELECT jobs.id AS id FROM jobs WHERE jobs.queue = queues.name AND jobs.state = 'ready'::VARCHAR ORDER BY jobs.priority, jobs.id LIMIT 2::INTEGER) AS anon_1 ON true;

-- sqlalchemy.derived_tables.1
SELECT anon_1.customer_id, anon_1.total FROM (SELECT orders.customer_id AS customer_id, sum(orders.total) AS total FROM orders GROUP BY orders.customer_id) AS anon_1 WHERE anon_1.customer_id = 88::INTEGER;

-- sqlalchemy.derived_tables.2
SELECT anon_1.customer_id, anon_1.total FROM (SELECT orders.customer_id AS customer_id, sum(orders.total) AS total FROM orders GROUP BY orders.customer_id) AS anon_1 WHERE anon_1.customer_id BETWEEN 80::INTEGER AND 88::INTEGER AND anon_1.total > 99::INTEGER;

-- sqlalchemy.derived_tables.3
SELECT customers.name, anon_1.total FROM customers LEFT OUTER JOIN (SELECT orders.customer_id AS customer_id, sum(orders.total) AS total FROM orders GROUP BY orders.customer_id) AS anon_1 ON customers.id = anon_1.customer_id WHERE customers.id = 88::INTEGER;

-- sqlalchemy.derived_tables.4
SELECT customers.name, anon_1.total FROM customers JOIN (SELECT orders.customer_id AS customer_id, sum(orders.total) AS total FROM orders GROUP BY orders.customer_id) AS anon_1 ON customers.id = anon_1.customer_id WHERE customers.email = 'user88@example.com'::VARCHAR;

-- sqlalchemy.derived_tables.5
SELECT anon_1.customer_id, anon_1.status FROM (SELECT DISTINCT orders.customer_id AS customer_id, orders.status AS status FROM orders) AS anon_1 WHERE anon_1.customer_id = 88::INTEGER;

-- sqlalchemy.derived_tables.6
SELECT anon_1.id, anon_1.product_id, anon_1.customer_id, anon_1.rating, anon_1.body, anon_1.created_at FROM (SELECT DISTINCT ON (reviews.product_id) reviews.id AS id, reviews.product_id AS product_id, reviews.customer_id AS customer_id, reviews.rating AS rating, reviews.body AS body, reviews.created_at AS created_at FROM reviews ORDER BY reviews.product_id, reviews.created_at DESC) AS anon_1 WHERE anon_1.product_id IN (8::INTEGER, 88::INTEGER);

-- sqlalchemy.derived_tables.7
SELECT products.sku, anon_1.rating FROM products JOIN (SELECT DISTINCT ON (reviews.product_id) reviews.id AS id, reviews.product_id AS product_id, reviews.customer_id AS customer_id, reviews.rating AS rating, reviews.body AS body, reviews.created_at AS created_at FROM reviews ORDER BY reviews.product_id, reviews.created_at DESC) AS anon_1 ON products.id = anon_1.product_id WHERE products.id = 88::INTEGER;

-- sqlalchemy.derived_tables.8
SELECT anon_1.id, anon_1.number, anon_1.customer_id, anon_1.status, anon_1.total, anon_1.coupon, anon_1.placed_at FROM (SELECT orders.id AS id, orders.number AS number, orders.customer_id AS customer_id, orders.status AS status, orders.total AS total, orders.coupon AS coupon, orders.placed_at AS placed_at FROM orders WHERE orders.status = 'shipped'::VARCHAR) AS anon_1 JOIN customers ON customers.id = anon_1.customer_id WHERE customers.email = 'user88@example.com'::VARCHAR;

-- sqlalchemy.derived_tables.9
SELECT anon_1.id, anon_1.number, anon_1.customer_id, anon_1.status, anon_1.total, anon_1.coupon, anon_1.placed_at FROM (SELECT orders.id AS id, orders.number AS number, orders.customer_id AS customer_id, orders.status AS status, orders.total AS total, orders.coupon AS coupon, orders.placed_at AS placed_at FROM orders WHERE orders.status = 'shipped'::VARCHAR) AS anon_1 ORDER BY anon_1.placed_at DESC LIMIT 10::INTEGER;

-- sqlalchemy.derived_tables.10
SELECT max(anon_1.placed_at) AS max_1 FROM (SELECT orders.id AS id, orders.number AS number, orders.customer_id AS customer_id, orders.status AS status, orders.total AS total, orders.coupon AS coupon, orders.placed_at AS placed_at FROM orders WHERE orders.status = 'shipped'::VARCHAR) AS anon_1;

-- sqlalchemy.derived_tables.11
SELECT anon_1.order_id, anon_1.sku, anon_1.worth FROM (SELECT items.order_id AS order_id, products.sku AS sku, items.price * items.quantity AS worth FROM items JOIN products ON products.id = items.product_id) AS anon_1 WHERE anon_1.sku = 'SKU-88'::VARCHAR;

-- sqlalchemy.derived_tables.12
SELECT orders.number, anon_1.worth FROM orders LEFT OUTER JOIN (SELECT items.order_id AS order_id, products.sku AS sku, items.price * items.quantity AS worth FROM items JOIN products ON products.id = items.product_id) AS anon_1 ON orders.id = anon_1.order_id WHERE orders.customer_id = 88::INTEGER;

-- sqlalchemy.derived_tables.13
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders JOIN (SELECT orders.id AS id FROM orders ORDER BY orders.placed_at LIMIT 10::INTEGER OFFSET 50::INTEGER) AS anon_1 ON anon_1.id = orders.id;

-- sqlalchemy.ctes.1
WITH active AS (SELECT customers.id AS id, customers.email AS email, customers.name AS name, customers.country AS country, customers.referrer_id AS referrer_id, customers.is_active AS is_active, customers.created_at AS created_at FROM customers WHERE customers.is_active) SELECT active.id, active.email, active.name, active.country, active.referrer_id, active.is_active, active.created_at FROM active WHERE active.email = 'user88@example.com'::VARCHAR;

-- sqlalchemy.ctes.2
WITH active AS (SELECT customers.id AS id, customers.email AS email, customers.name AS name, customers.country AS country, customers.referrer_id AS referrer_id, customers.is_active AS is_active, customers.created_at AS created_at FROM customers WHERE customers.is_active) SELECT active.id, active.email, active.name, active.country, active.referrer_id, active.is_active, active.created_at FROM active ORDER BY active.created_at DESC LIMIT 10::INTEGER;

-- sqlalchemy.ctes.3
WITH active AS (SELECT customers.id AS id, customers.email AS email, customers.name AS name, customers.country AS country, customers.referrer_id AS referrer_id, customers.is_active AS is_active, customers.created_at AS created_at FROM customers WHERE customers.is_active) SELECT orders.number, active.name FROM orders JOIN active ON active.id = orders.customer_id WHERE orders.status = 'pending'::VARCHAR;

-- sqlalchemy.ctes.4
WITH active AS (SELECT customers.id AS id, customers.email AS email, customers.name AS name, customers.country AS country, customers.referrer_id AS referrer_id, customers.is_active AS is_active, customers.created_at AS created_at FROM customers WHERE customers.is_active) SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders WHERE orders.customer_id IN (SELECT active.id FROM active WHERE active.referrer_id = 88::INTEGER);

-- sqlalchemy.ctes.5
WITH own AS (SELECT orders.id AS id, orders.total AS total FROM orders WHERE orders.customer_id = 88::INTEGER) SELECT items.id, items.order_id, items.product_id, items.quantity, items.price FROM items JOIN own ON own.id = items.order_id;

-- sqlalchemy.ctes.6
WITH own AS (SELECT orders.id AS id, orders.total AS total FROM orders WHERE orders.customer_id = 88::INTEGER) SELECT own.id, own.total FROM own WHERE own.total > (SELECT avg(own.total) AS avg_1 FROM own);

-- sqlalchemy.ctes.7
WITH own AS (SELECT orders.id AS id, orders.total AS total FROM orders WHERE orders.customer_id = 88::INTEGER), bought AS (SELECT items.product_id AS product_id FROM items JOIN own ON own.id = items.order_id) SELECT products.id, products.sku, products.name, products.category_id, products.price, products.stock, products.tags, products.details, products.retired_at FROM products WHERE products.id IN (SELECT bought.product_id FROM bought);

-- sqlalchemy.ctes.8
WITH kept AS MATERIALIZED (SELECT orders.id AS id FROM orders WHERE orders.coupon = 'SAVE8'::VARCHAR) SELECT jobs.id, jobs.queue, jobs.state, jobs.priority, jobs.run_at, jobs.worker, jobs.order_id FROM jobs JOIN kept ON kept.id = jobs.order_id;

-- sqlalchemy.ctes.9
WITH people AS NOT MATERIALIZED (SELECT customers.id AS id, customers.email AS email, customers.name AS name, customers.country AS country, customers.referrer_id AS referrer_id, customers.is_active AS is_active, customers.created_at AS created_at FROM customers) SELECT people.name, referrer.name AS name_1 FROM people JOIN people AS referrer ON referrer.id = people.referrer_id WHERE people.id = 89::INTEGER;

-- sqlalchemy.ctes.10
WITH sold AS (SELECT items.product_id AS product_id, sum(items.quantity) AS n FROM items GROUP BY items.product_id) SELECT sold.product_id, sold.n FROM sold WHERE sold.product_id = 88::INTEGER;

-- sqlalchemy.ctes.11
WITH RECURSIVE tree(id, parent_id) AS (SELECT categories.id AS id, categories.parent_id AS parent_id FROM categories WHERE categories.slug = 'cat-88'::VARCHAR UNION ALL SELECT categories.id AS id, categories.parent_id AS parent_id FROM categories JOIN tree ON categories.parent_id = tree.id) SELECT tree.id, tree.parent_id FROM tree;

-- sqlalchemy.ctes.12
WITH RECURSIVE tree(id, parent_id) AS (SELECT categories.id AS id, categories.parent_id AS parent_id FROM categories WHERE categories.slug = 'cat-88'::VARCHAR UNION SELECT categories.id AS id, categories.parent_id AS parent_id FROM categories JOIN tree ON categories.id = tree.parent_id) SELECT tree.id, tree.parent_id FROM tree;

-- sqlalchemy.ctes.13
WITH RECURSIVE tree(id, parent_id) AS (SELECT categories.id AS id, categories.parent_id AS parent_id FROM categories WHERE categories.slug = 'cat-88'::VARCHAR UNION ALL SELECT categories.id AS id, categories.parent_id AS parent_id FROM categories JOIN tree ON categories.parent_id = tree.id) SELECT products.sku FROM products JOIN tree ON tree.id = products.category_id;

-- sqlalchemy.unions.1
SELECT anon_1.id, anon_1.customer_id, anon_1.at FROM (SELECT orders.id AS id, orders.customer_id AS customer_id, orders.placed_at AS at FROM orders UNION ALL SELECT reviews.id AS id, reviews.customer_id AS customer_id, reviews.created_at AS created_at FROM reviews) AS anon_1 WHERE anon_1.customer_id = 88::INTEGER;

-- sqlalchemy.unions.2
SELECT anon_1.id, anon_1.customer_id, anon_1.at FROM (SELECT orders.id AS id, orders.customer_id AS customer_id, orders.placed_at AS at FROM orders UNION ALL SELECT reviews.id AS id, reviews.customer_id AS customer_id, reviews.created_at AS created_at FROM reviews) AS anon_1 WHERE anon_1.customer_id = 88::INTEGER ORDER BY anon_1.at DESC, anon_1.id LIMIT 3::INTEGER;

-- sqlalchemy.unions.3
SELECT anon_1.id, anon_1.customer_id, anon_1.at FROM (SELECT orders.id AS id, orders.customer_id AS customer_id, orders.placed_at AS at FROM orders UNION ALL SELECT reviews.id AS id, reviews.customer_id AS customer_id, reviews.created_at AS created_at FROM reviews) AS anon_1 JOIN customers ON customers.id = anon_1.customer_id WHERE customers.email = 'user88@example.com'::VARCHAR;

-- sqlalchemy.unions.4
SELECT anon_1.id, anon_1.customer_id, anon_1.at FROM (SELECT orders.id AS id, orders.customer_id AS customer_id, orders.placed_at AS at FROM orders UNION ALL SELECT reviews.id AS id, reviews.customer_id AS customer_id, reviews.created_at AS created_at FROM reviews) AS anon_1 WHERE anon_1.customer_id IN (SELECT customers.id FROM customers WHERE customers.referrer_id = 88::INTEGER);

-- sqlalchemy.unions.5
SELECT anon_1.id FROM (SELECT orders.id AS id, orders.customer_id AS customer_id, orders.placed_at AS at FROM orders UNION ALL SELECT reviews.id AS id, reviews.customer_id AS customer_id, reviews.created_at AS created_at FROM reviews) AS anon_1 ORDER BY anon_1.id DESC LIMIT 10::INTEGER;

-- sqlalchemy.unions.6
SELECT max(anon_1.id) AS max_1 FROM (SELECT orders.id AS id, orders.customer_id AS customer_id, orders.placed_at AS at FROM orders UNION ALL SELECT reviews.id AS id, reviews.customer_id AS customer_id, reviews.created_at AS created_at FROM reviews) AS anon_1;

-- sqlalchemy.unions.7
SELECT anon_1.id, anon_1.customer_id, anon_1.at FROM (SELECT orders.id AS id, orders.customer_id AS customer_id, orders.placed_at AS at FROM orders UNION SELECT reviews.id AS id, reviews.customer_id AS customer_id, reviews.created_at AS created_at FROM reviews) AS anon_1 WHERE anon_1.customer_id = 88::INTEGER;

-- sqlalchemy.unions.8
SELECT anon_1.id, anon_1.kind FROM (SELECT orders.id AS id, 'order'::VARCHAR AS kind FROM orders UNION ALL SELECT jobs.id AS id, 'job'::VARCHAR AS anon_2 FROM jobs) AS anon_1 WHERE anon_1.kind = 'job'::VARCHAR AND anon_1.id < 9::INTEGER;

-- sqlalchemy.unions.9
SELECT items.product_id FROM items JOIN orders ON orders.id = items.order_id WHERE orders.customer_id = 88::INTEGER EXCEPT SELECT reviews.product_id FROM reviews WHERE reviews.customer_id = 88::INTEGER;

-- sqlalchemy.unions.10
SELECT items.product_id FROM items JOIN orders ON orders.id = items.order_id WHERE orders.customer_id = 88::INTEGER INTERSECT SELECT reviews.product_id FROM reviews WHERE reviews.customer_id = 88::INTEGER;

-- sqlalchemy.unions.11
SELECT products.id, products.sku, products.name, products.category_id, products.price, products.stock, products.tags, products.details, products.retired_at FROM products WHERE products.id IN (SELECT items.product_id FROM items JOIN orders ON orders.id = items.order_id WHERE orders.customer_id = 88::INTEGER UNION SELECT reviews.product_id FROM reviews WHERE reviews.customer_id = 88::INTEGER);

-- sqlalchemy.windows.1
SELECT anon_1.id, anon_1.customer_id, anon_1.place FROM (SELECT orders.id AS id, orders.customer_id AS customer_id, row_number() OVER (PARTITION BY orders.customer_id ORDER BY orders.placed_at DESC) AS place FROM orders) AS anon_1 WHERE anon_1.customer_id = 88::INTEGER AND anon_1.place <= 2::INTEGER;

-- sqlalchemy.windows.2
SELECT anon_1.id, anon_1.customer_id, anon_1.place FROM (SELECT orders.id AS id, orders.customer_id AS customer_id, row_number() OVER (PARTITION BY orders.customer_id ORDER BY orders.placed_at DESC) AS place FROM orders) AS anon_1 WHERE anon_1.customer_id IN (8::INTEGER, 88::INTEGER);

-- sqlalchemy.windows.3
SELECT customers.name, anon_1.id FROM customers JOIN (SELECT orders.id AS id, orders.customer_id AS customer_id, row_number() OVER (PARTITION BY orders.customer_id ORDER BY orders.placed_at DESC) AS place FROM orders) AS anon_1 ON customers.id = anon_1.customer_id WHERE customers.id = 88::INTEGER AND anon_1.place = 1::INTEGER;

-- sqlalchemy.windows.4
SELECT anon_1.id, anon_1.n FROM (SELECT orders.id AS id, row_number() OVER (ORDER BY orders.id) AS n FROM orders) AS anon_1 WHERE anon_1.n BETWEEN 11::INTEGER AND 20::INTEGER;

-- sqlalchemy.windows.5
SELECT orders.id, sum(orders.total) OVER (ORDER BY orders.placed_at ROWS BETWEEN 2::INTEGER PRECEDING AND CURRENT ROW) AS anon_1 FROM orders WHERE orders.placed_at BETWEEN '2023-03-05 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE AND '2023-03-06 00:00:00+00:00'::timestamptz::TIMESTAMP WITH TIME ZONE;

-- sqlalchemy.windows.6
SELECT orders.id, sum(orders.total) OVER (ORDER BY orders.placed_at ROWS BETWEEN 2::INTEGER PRECEDING AND CURRENT ROW) AS anon_1 FROM orders ORDER BY orders.placed_at LIMIT 10::INTEGER;

-- sqlalchemy.windows.7
WITH shares AS (SELECT items.order_id AS order_id, sum(items.price) OVER (PARTITION BY items.order_id) AS anon_1 FROM items) SELECT shares.order_id, shares.anon_1 FROM shares WHERE shares.order_id = 88::INTEGER;

-- sqlalchemy.updates.1
UPDATE orders SET status='held'::VARCHAR WHERE orders.number = 'N88'::VARCHAR RETURNING orders.id, orders.status;

-- sqlalchemy.updates.2
UPDATE orders SET status='held'::VARCHAR FROM customers WHERE orders.customer_id = customers.id AND customers.email = 'user88@example.com'::VARCHAR RETURNING orders.id, orders.status;

-- sqlalchemy.updates.3
UPDATE orders SET status='held'::VARCHAR WHERE EXISTS (SELECT 1 FROM customers WHERE customers.id = orders.customer_id AND customers.referrer_id = 88::INTEGER) RETURNING orders.id, orders.status;

-- sqlalchemy.updates.4
UPDATE orders SET status='held'::VARCHAR WHERE orders.id IN (SELECT items.order_id FROM items WHERE items.product_id = 88::INTEGER) RETURNING orders.id, orders.status;

-- sqlalchemy.updates.5
UPDATE products SET stock=(products.stock - items.quantity) FROM items WHERE items.product_id = products.id AND items.order_id = 88::INTEGER RETURNING products.id, products.stock;

-- sqlalchemy.updates.6
UPDATE products SET stock=counted.n FROM (VALUES (8::INTEGER, 1::INTEGER), (9::INTEGER, 2::INTEGER)) AS counted (id, n) WHERE products.id = counted.id RETURNING products.id, products.stock;

-- sqlalchemy.updates.7
UPDATE orders SET total=anon_1.worth FROM (SELECT items.order_id AS order_id, sum(items.price) AS worth FROM items WHERE items.order_id IN (8::INTEGER, 9::INTEGER) GROUP BY items.order_id) AS anon_1 WHERE orders.id = anon_1.order_id RETURNING orders.total;

-- sqlalchemy.updates.8
UPDATE items SET price=(SELECT products.price FROM products WHERE products.id = items.product_id) WHERE items.order_id = 88::INTEGER RETURNING items.price;

-- sqlalchemy.inserts.1
INSERT INTO categories (id, slug, name) VALUES (9001::INTEGER, 'cat-88'::VARCHAR, 'New'::VARCHAR) ON CONFLICT DO NOTHING;

-- sqlalchemy.inserts.2
INSERT INTO categories (id, slug, name) VALUES (9001::INTEGER, 'cat-88'::VARCHAR, 'New'::VARCHAR) ON CONFLICT (slug) DO UPDATE SET name = excluded.name RETURNING categories.id;

-- sqlalchemy.inserts.3
INSERT INTO jobs (id, queue, state, priority, run_at, order_id) SELECT orders.id + 10000::INTEGER AS anon_1, 'mail'::VARCHAR AS anon_2, 'ready'::VARCHAR AS anon_3, 1, orders.placed_at, orders.id FROM orders WHERE orders.customer_id = 88::INTEGER;

-- sqlalchemy.inserts.4
INSERT INTO jobs (id, queue, state, priority, run_at, order_id) SELECT orders.id + 10000::INTEGER AS anon_1, 'mail'::VARCHAR AS anon_2, 'ready'::VARCHAR AS anon_3, 1, orders.placed_at, orders.id FROM orders WHERE orders.status = 'pending'::VARCHAR AND NOT (EXISTS (SELECT * FROM jobs WHERE jobs.order_id = orders.id));

-- sqlalchemy.deletes.1
DELETE FROM items USING orders WHERE items.order_id = orders.id AND orders.number = 'N88'::VARCHAR RETURNING items.id;

-- sqlalchemy.deletes.2
DELETE FROM items USING orders, customers WHERE items.order_id = orders.id AND orders.customer_id = customers.id AND customers.email = 'user88@example.com'::VARCHAR RETURNING items.id;

-- sqlalchemy.deletes.3
DELETE FROM items WHERE EXISTS (SELECT 1 FROM products WHERE products.id = items.product_id AND products.sku = 'SKU-88'::VARCHAR) RETURNING items.id;

-- sqlalchemy.deletes.4
DELETE FROM items WHERE (items.order_id, items.product_id) IN ((5, 10), (6, 12)) RETURNING items.id;

-- sqlalchemy.deletes.5
DELETE FROM reviews WHERE reviews.product_id = 88::INTEGER AND (EXISTS (SELECT * FROM reviews AS reviews_1 WHERE reviews_1.product_id = reviews.product_id AND reviews_1.id > reviews.id));

-- sqlalchemy.deletes.6
WITH gone AS (DELETE FROM items WHERE items.product_id = 88::INTEGER RETURNING items.order_id) SELECT orders.number FROM orders JOIN gone ON gone.order_id = orders.id;

-- sqlalchemy.queues.1
SELECT jobs.id FROM jobs WHERE jobs.state = 'ready'::VARCHAR AND jobs.queue = 'mail'::VARCHAR ORDER BY jobs.priority, jobs.id LIMIT 5::INTEGER FOR UPDATE SKIP LOCKED;

-- sqlalchemy.queues.2
UPDATE jobs SET state='running'::VARCHAR, worker='w9'::VARCHAR WHERE jobs.id = (SELECT jobs.id FROM jobs WHERE jobs.state = 'ready'::VARCHAR AND jobs.queue = 'mail'::VARCHAR ORDER BY jobs.priority, jobs.id LIMIT 1::INTEGER FOR UPDATE SKIP LOCKED) RETURNING jobs.id;

-- sqlalchemy.queues.3
UPDATE jobs SET state='running'::VARCHAR, worker='w9'::VARCHAR WHERE jobs.id IN (SELECT jobs.id FROM jobs WHERE jobs.state = 'ready'::VARCHAR AND jobs.queue = 'mail'::VARCHAR ORDER BY jobs.priority, jobs.id LIMIT 5::INTEGER FOR UPDATE SKIP LOCKED) RETURNING jobs.id;

-- sqlalchemy.queues.4
WITH batch AS (SELECT jobs.id AS id FROM jobs WHERE jobs.state = 'ready'::VARCHAR AND jobs.queue = 'mail'::VARCHAR ORDER BY jobs.priority, jobs.id LIMIT 5::INTEGER FOR UPDATE SKIP LOCKED) UPDATE jobs SET state='running'::VARCHAR, worker='w9'::VARCHAR FROM batch WHERE jobs.id = batch.id RETURNING jobs.id;

-- sqlalchemy.queues.5
WITH batch AS (SELECT jobs.id AS id FROM jobs WHERE jobs.state = 'ready'::VARCHAR AND jobs.queue = 'mail'::VARCHAR ORDER BY jobs.priority, jobs.id LIMIT 5::INTEGER FOR UPDATE SKIP LOCKED) UPDATE jobs SET state='running'::VARCHAR, worker='w9'::VARCHAR WHERE jobs.id IN (SELECT batch.id FROM batch) RETURNING jobs.id;

-- sqlalchemy.queues.6
WITH due AS (SELECT jobs.id AS id FROM jobs WHERE jobs.state = 'ready'::VARCHAR AND jobs.run_at <= now() ORDER BY jobs.run_at LIMIT 5::INTEGER FOR UPDATE SKIP LOCKED) DELETE FROM jobs USING due WHERE jobs.id = due.id RETURNING jobs.id;

-- sqlalchemy.queues.7
WITH due AS (SELECT jobs.id AS id FROM jobs WHERE jobs.state = 'ready'::VARCHAR AND jobs.run_at <= now() ORDER BY jobs.run_at LIMIT 5::INTEGER FOR UPDATE SKIP LOCKED), claimed AS (UPDATE jobs SET state='running'::VARCHAR, worker='w9'::VARCHAR FROM due WHERE jobs.id = due.id RETURNING jobs.id, jobs.order_id) SELECT orders.number FROM orders JOIN claimed ON claimed.order_id = orders.id;

-- sqlalchemy.queues.8
SELECT orders.id, orders.number, orders.customer_id, orders.status, orders.total, orders.coupon, orders.placed_at FROM orders JOIN customers ON customers.id = orders.customer_id WHERE customers.email = 'user88@example.com'::VARCHAR FOR NO KEY UPDATE OF orders;

-- activerecord.finders.1
SELECT "customers".* FROM "customers" WHERE "customers"."id" = 66 LIMIT 1;

-- activerecord.finders.2
SELECT "customers".* FROM "customers" WHERE "customers"."id" IN (6, 66);

-- activerecord.finders.3
SELECT "customers".* FROM "customers" WHERE "customers"."email" = 'user66@example.com' LIMIT 1;

-- activerecord.finders.4
SELECT 1 AS one FROM "customers" WHERE "customers"."email" = 'user66@example.com' AND "customers"."id" != 5 LIMIT 1;

-- activerecord.finders.5
SELECT "customers".* FROM "customers" WHERE (upper(email) = upper('user66@example.com')) ORDER BY "customers"."id" ASC LIMIT 1;

-- activerecord.finders.6
SELECT "customers".* FROM "customers" WHERE LOWER("customers"."name") = 'name 66';

-- activerecord.finders.7
SELECT "customers".* FROM "customers" WHERE (email LIKE 'user66%') ORDER BY "customers"."email" ASC LIMIT 5;

-- activerecord.finders.8
SELECT "customers".* FROM "customers" WHERE ("customers"."referrer_id" = 66 OR "customers"."referrer_id" IS NULL) AND "customers"."id" <= 300;

-- activerecord.finders.9
SELECT "customers".* FROM "customers" WHERE "customers"."is_active" = TRUE AND "customers"."country" IN ('C6', 'C7') AND "customers"."name" = 'Name 42';

-- activerecord.finders.10
SELECT "customers".* FROM "customers" WHERE ("customers"."referrer_id" = 66 OR "customers"."email" = 'user66@example.com');

-- activerecord.finders.11
SELECT "orders".* FROM "orders" WHERE "orders"."placed_at" >= '2023-03-05 00:00:00' AND "orders"."placed_at" < '2023-03-06 00:00:00';

-- activerecord.finders.12
SELECT "orders".* FROM "orders" WHERE ("orders"."id" BETWEEN 1 AND 3 OR "orders"."id" BETWEEN 70 AND 73);

-- activerecord.finders.13
SELECT "orders"."number" FROM "orders" WHERE ("orders"."id" IN (5, 6) OR "orders"."id" BETWEEN 70 AND 73);

-- activerecord.finders.14
SELECT "orders".* FROM "orders" WHERE "orders"."id" < 6;

-- activerecord.finders.15
SELECT "orders".* FROM "orders" WHERE "orders"."status" = 'pending' AND "orders"."coupon" IS NOT NULL;

-- activerecord.finders.16
SELECT "orders".* FROM "orders" WHERE ("orders"."status" = 'pending' OR "orders"."placed_at" >= '2023-03-05 00:00:00' AND "orders"."placed_at" < '2023-03-06 00:00:00') AND "orders"."total" >= 50.0;

-- activerecord.finders.17
SELECT "orders".* FROM "orders" WHERE "orders"."customer_id" = 66 AND "orders"."status" NOT IN ('paid', 'pending');

-- activerecord.finders.18
SELECT "orders"."number" FROM "orders" WHERE "orders"."coupon" = 'SAVE6' ORDER BY "orders"."placed_at" DESC LIMIT 1;

-- activerecord.finders.19
SELECT "orders".* FROM "orders" WHERE (number = 'N66' OR coupon = 'N66');

-- activerecord.finders.20
SELECT "products".* FROM "products" WHERE "products"."retired_at" IS NULL AND "products"."stock" >= 1 AND (tags @> ARRAY['tag66']::text[]);

-- activerecord.finders.21
SELECT "products".* FROM "products" WHERE (details @> '{"brand":"brand6"}') ORDER BY "products"."price" ASC;

-- activerecord.finders.22
SELECT "products".* FROM "products" WHERE (details ->> 'ean' = 'E66') LIMIT 1;

-- activerecord.finders.23
SELECT "products".* FROM "products" WHERE "products"."retired_at" <= '2023-03-05 00:00:00';

-- activerecord.finders.24
SELECT "products".* FROM "products" WHERE (name ILIKE '%uct 666%');

-- activerecord.associations.2
SELECT "products".* FROM "products" WHERE "products"."id" = 66 LIMIT 1;

-- activerecord.associations.3
SELECT "categories".* FROM "categories" WHERE "categories"."id" = 66 LIMIT 1;

-- activerecord.associations.4
SELECT "orders".* FROM "orders" WHERE "orders"."customer_id" = 66;

-- activerecord.associations.5
SELECT "orders".* FROM "orders" WHERE "orders"."customer_id" = 66 ORDER BY "orders"."placed_at" DESC LIMIT 1;

-- activerecord.associations.6
SELECT "items".* FROM "items" INNER JOIN "orders" ON "items"."order_id" = "orders"."id" WHERE "orders"."customer_id" = 66;

-- activerecord.associations.7
SELECT "products".* FROM "products" INNER JOIN "items" ON "products"."id" = "items"."product_id" INNER JOIN "orders" ON "items"."order_id" = "orders"."id" WHERE "orders"."customer_id" = 66 AND "products"."retired_at" IS NULL AND "products"."stock" >= 1;

-- activerecord.associations.8
SELECT 1 AS one FROM "products" INNER JOIN "items" ON "products"."id" = "items"."product_id" INNER JOIN "orders" ON "items"."order_id" = "orders"."id" WHERE "orders"."customer_id" = 66 AND "products"."sku" = 'SKU-130' LIMIT 1;

-- activerecord.associations.9
SELECT DISTINCT "categories".* FROM "categories" INNER JOIN "products" ON "categories"."id" = "products"."category_id" INNER JOIN "items" ON "products"."id" = "items"."product_id" INNER JOIN "orders" ON "items"."order_id" = "orders"."id" WHERE "orders"."customer_id" = 66;

-- activerecord.associations.10
SELECT "orders".* FROM "orders" INNER JOIN "customers" ON "orders"."customer_id" = "customers"."id" WHERE "customers"."referrer_id" = 66 ORDER BY "orders"."placed_at" DESC LIMIT 5;

-- activerecord.associations.11
SELECT COUNT(*) FROM "customers" WHERE "customers"."referrer_id" = 66 AND "customers"."is_active" = TRUE;

-- activerecord.associations.12
SELECT "products"."id" FROM "products" INNER JOIN "items" ON "products"."id" = "items"."product_id" INNER JOIN "orders" ON "items"."order_id" = "orders"."id" WHERE "orders"."customer_id" = 66;

-- activerecord.associations.13
SELECT "orders".* FROM "orders" INNER JOIN "items" ON "orders"."id" = "items"."order_id" WHERE "items"."product_id" = 66 ORDER BY "orders"."placed_at" DESC LIMIT 1;

-- activerecord.associations.14
SELECT DISTINCT "customers".* FROM "customers" INNER JOIN "orders" ON "customers"."id" = "orders"."customer_id" INNER JOIN "items" ON "orders"."id" = "items"."order_id" WHERE "items"."product_id" = 66;

-- activerecord.associations.15
SELECT COUNT(DISTINCT "customers"."id") FROM "customers" INNER JOIN "orders" ON "customers"."id" = "orders"."customer_id" INNER JOIN "items" ON "orders"."id" = "items"."order_id" WHERE "items"."product_id" = 66 AND "customers"."is_active" = TRUE;

-- activerecord.associations.16
SELECT "reviews".* FROM "reviews" WHERE "reviews"."product_id" = 66 ORDER BY "reviews"."created_at" DESC LIMIT 3;

-- activerecord.associations.17
SELECT AVG("reviews"."rating") FROM "reviews" INNER JOIN "products" ON "reviews"."product_id" = "products"."id" WHERE "products"."category_id" = 66;

-- activerecord.associations.18
SELECT "categories".* FROM "categories" WHERE "categories"."parent_id" = 66 ORDER BY "categories"."name" ASC;

-- activerecord.associations.19
SELECT "items".* FROM "items" WHERE "items"."id" = 66 LIMIT 1;

-- activerecord.associations.20
SELECT "customers".* FROM "customers" INNER JOIN "orders" ON "customers"."id" = "orders"."customer_id" WHERE "orders"."id" = 33 LIMIT 1;

-- activerecord.joins.1
SELECT "orders".* FROM "orders" INNER JOIN "customers" ON "customers"."id" = "orders"."customer_id" WHERE "customers"."email" = 'user66@example.com';

-- activerecord.joins.2
SELECT "orders".* FROM "orders" INNER JOIN "customers" ON "customers"."id" = "orders"."customer_id" WHERE "customers"."referrer_id" = 66 AND "customers"."is_active" = TRUE;

-- activerecord.joins.3
SELECT "orders".* FROM "orders" INNER JOIN "customers" ON "customers"."id" = "orders"."customer_id" WHERE "orders"."status" = 'pending' AND "customers"."country" = 'C6';

-- activerecord.joins.4
SELECT "orders".* FROM "orders" INNER JOIN "customers" ON "customers"."id" = "orders"."customer_id" INNER JOIN "customers" "referrers_customers" ON "referrers_customers"."id" = "customers"."referrer_id" WHERE "referrers_customers"."email" = 'user66@example.com';

-- activerecord.joins.5
SELECT DISTINCT "orders".* FROM "orders" INNER JOIN "items" ON "items"."order_id" = "orders"."id" INNER JOIN "products" ON "products"."id" = "items"."product_id" INNER JOIN "categories" ON "categories"."id" = "products"."category_id" WHERE "categories"."parent_id" = 66;

-- activerecord.joins.6
SELECT "items"."id" FROM "orders" INNER JOIN "items" ON "items"."order_id" = "orders"."id" INNER JOIN "jobs" ON "jobs"."order_id" = "orders"."id" WHERE "jobs"."worker" = 'w3';

-- activerecord.joins.7
SELECT "orders".* FROM "orders" LEFT OUTER JOIN "jobs" ON "jobs"."order_id" = "orders"."id" WHERE "orders"."status" = 'pending' AND "jobs"."id" IS NULL;

-- activerecord.joins.8
SELECT "orders".* FROM "orders" LEFT OUTER JOIN "jobs" ON "jobs"."order_id" = "orders"."id" WHERE "jobs"."state" = 'running';

-- activerecord.joins.9
SELECT "customers".* FROM "customers" LEFT OUTER JOIN "orders" ON "orders"."customer_id" = "customers"."id" LEFT OUTER JOIN "reviews" ON "reviews"."customer_id" = "customers"."id" WHERE "customers"."referrer_id" = 66 AND "orders"."id" IS NULL AND "reviews"."id" IS NULL;

-- activerecord.joins.10
SELECT DISTINCT "customers".* FROM "customers" INNER JOIN "orders" ON "orders"."customer_id" = "customers"."id" WHERE "orders"."placed_at" >= '2023-03-05 00:00:00' AND "orders"."placed_at" < '2023-03-06 00:00:00';

-- activerecord.joins.11
SELECT DISTINCT "customers"."email" FROM "customers" INNER JOIN "reviews" ON "reviews"."customer_id" = "customers"."id" INNER JOIN "orders" ON "orders"."customer_id" = "customers"."id" WHERE "reviews"."product_id" = 66;

-- activerecord.joins.12
SELECT "orders"."id", "items"."id" FROM "customers" LEFT OUTER JOIN "orders" ON "orders"."customer_id" = "customers"."id" LEFT OUTER JOIN "items" ON "items"."order_id" = "orders"."id" WHERE "customers"."email" = 'user66@example.com';

-- activerecord.joins.13
SELECT "products".* FROM "products" INNER JOIN "categories" ON "categories"."id" = "products"."category_id" WHERE "categories"."slug" IN ('cat-6', 'cat-66') AND "products"."retired_at" IS NULL AND "products"."stock" >= 1;

-- activerecord.joins.14
SELECT DISTINCT "products".* FROM "products" INNER JOIN "items" ON "items"."product_id" = "products"."id" INNER JOIN "orders" ON "orders"."id" = "items"."order_id" WHERE "orders"."status" = 'pending';

-- activerecord.joins.15
SELECT "products".* FROM "products" INNER JOIN "reviews" ON "reviews"."product_id" = "products"."id" INNER JOIN "customers" ON "customers"."id" = "reviews"."customer_id" WHERE (upper(customers.email) = upper('user66@example.com'));

-- activerecord.joins.16
SELECT "reviews".* FROM "reviews" INNER JOIN "products" ON "products"."id" = "reviews"."product_id" INNER JOIN "categories" ON "categories"."id" = "products"."category_id" INNER JOIN "categories" "parents_categories" ON "parents_categories"."id" = "categories"."parent_id" WHERE "parents_categories"."slug" = 'cat-66';

-- activerecord.joins.17
SELECT "items".* FROM "items" INNER JOIN "orders" ON "orders"."id" = "items"."order_id" INNER JOIN "products" ON "products"."id" = "items"."product_id" WHERE "orders"."customer_id" = 66 AND "products"."stock" >= 5;

-- activerecord.joins.18
SELECT "items".* FROM "items" INNER JOIN "orders" ON "orders"."id" = "items"."order_id" INNER JOIN "customers" ON "customers"."id" = "orders"."customer_id" WHERE "customers"."created_at" >= '2022-01-02 00:00:00' AND "items"."product_id" = 66;

-- activerecord.joins.19
SELECT "products"."sku" FROM "categories" INNER JOIN "categories" "children_categories" ON "children_categories"."parent_id" = "categories"."id" INNER JOIN "products" ON "products"."category_id" = "children_categories"."id" WHERE "categories"."slug" = 'cat-66';

-- activerecord.eager_loading.1
SELECT "customers".* FROM "customers" WHERE "customers"."referrer_id" = 66;

-- activerecord.eager_loading.2
SELECT "reviews".* FROM "reviews" WHERE "reviews"."customer_id" IN (265, 266, 267);

-- activerecord.eager_loading.3
SELECT "orders".* FROM "orders" WHERE "orders"."customer_id" IN (265, 266, 267);

-- activerecord.eager_loading.4
SELECT "items".* FROM "items" WHERE "items"."order_id" IN (264, 265, 266, 2264, 2265, 2266, 4264, 4265, 4266, 6264, 6265, 6266);

-- activerecord.eager_loading.5
SELECT "products".* FROM "products" WHERE "products"."id" IN (528, 529, 530, 531, 532, 533, 1727, 1728, 1729, 1730, 1731, 1732, 125, 126, 127, 128, 129, 130, 1324, 1325, 1326, 1327, 1328, 1329);

-- activerecord.eager_loading.7
SELECT "orders".* FROM "orders" WHERE "orders"."customer_id" IN (265, 266, 267) ORDER BY "orders"."placed_at" DESC;

-- activerecord.eager_loading.8
SELECT "customers".* FROM "customers" WHERE "customers"."id" = 66;

-- activerecord.eager_loading.9
SELECT "customers"."id" AS t0_r0, "customers"."email" AS t0_r1, "customers"."name" AS t0_r2, "customers"."country" AS t0_r3, "customers"."referrer_id" AS t0_r4, "customers"."is_active" AS t0_r5, "customers"."created_at" AS t0_r6, "customers"."region" AS t0_r7, "orders"."id" AS t1_r0, "orders"."number" AS t1_r1, "orders"."customer_id" AS t1_r2, "orders"."status" AS t1_r3, "orders"."total" AS t1_r4, "orders"."coupon" AS t1_r5, "orders"."placed_at" AS t1_r6, "orders"."region" AS t1_r7 FROM "customers" LEFT OUTER JOIN "orders" ON "orders"."customer_id" = "customers"."id" WHERE "customers"."referrer_id" = 66;

-- activerecord.eager_loading.10
SELECT COUNT(DISTINCT "customers"."id") FROM "customers" LEFT OUTER JOIN "orders" ON "orders"."customer_id" = "customers"."id" LEFT OUTER JOIN "reviews" ON "reviews"."customer_id" = "customers"."id" WHERE "customers"."referrer_id" = 66;

-- activerecord.eager_loading.11
SELECT DISTINCT "customers"."id" FROM "customers" LEFT OUTER JOIN "orders" ON "orders"."customer_id" = "customers"."id" LEFT OUTER JOIN "items" ON "items"."order_id" = "orders"."id" WHERE "customers"."email" = 'user66@example.com' LIMIT 1;

-- activerecord.eager_loading.12
SELECT "customers"."id" AS t0_r0, "customers"."email" AS t0_r1, "customers"."name" AS t0_r2, "customers"."country" AS t0_r3, "customers"."referrer_id" AS t0_r4, "customers"."is_active" AS t0_r5, "customers"."created_at" AS t0_r6, "customers"."region" AS t0_r7, "orders"."id" AS t1_r0, "orders"."number" AS t1_r1, "orders"."customer_id" AS t1_r2, "orders"."status" AS t1_r3, "orders"."total" AS t1_r4, "orders"."coupon" AS t1_r5, "orders"."placed_at" AS t1_r6, "orders"."region" AS t1_r7, "items"."id" AS t2_r0, "items"."order_id" AS t2_r1, "items"."product_id" AS t2_r2, "items"."quantity" AS t2_r3, "items"."price" AS t2_r4, "items"."region" AS t2_r5 FROM "customers" LEFT OUTER JOIN "orders" ON "orders"."customer_id" = "customers"."id" LEFT OUTER JOIN "items" ON "items"."order_id" = "orders"."id" WHERE "customers"."email" = 'user66@example.com' AND "customers"."id" = 66;

-- activerecord.eager_loading.13
SELECT DISTINCT "customers"."id" AS alias_0, "customers"."id" FROM "customers" LEFT OUTER JOIN "orders" ON "orders"."customer_id" = "customers"."id" ORDER BY "customers"."id" ASC LIMIT 5;

-- activerecord.eager_loading.14
SELECT "customers"."id" FROM "customers" LEFT OUTER JOIN "orders" ON "orders"."customer_id" = "customers"."id" WHERE "customers"."id" IN (1, 2, 3, 4, 5) ORDER BY "customers"."id" ASC;

-- activerecord.eager_loading.15
SELECT "customers"."id" AS t0_r0, "customers"."email" AS t0_r1, "customers"."name" AS t0_r2, "customers"."country" AS t0_r3, "customers"."referrer_id" AS t0_r4, "customers"."is_active" AS t0_r5, "customers"."created_at" AS t0_r6, "customers"."region" AS t0_r7, "orders"."id" AS t1_r0, "orders"."number" AS t1_r1, "orders"."customer_id" AS t1_r2, "orders"."status" AS t1_r3, "orders"."total" AS t1_r4, "orders"."coupon" AS t1_r5, "orders"."placed_at" AS t1_r6, "orders"."region" AS t1_r7 FROM "customers" LEFT OUTER JOIN "orders" ON "orders"."customer_id" = "customers"."id" WHERE "orders"."coupon" = 'SAVE6';

-- activerecord.eager_loading.16
SELECT 1 AS one FROM "customers" LEFT OUTER JOIN "reviews" ON "reviews"."customer_id" = "customers"."id" WHERE "reviews"."product_id" = 66 LIMIT 1;

-- activerecord.eager_loading.17
SELECT "orders"."id" AS t0_r0, "orders"."number" AS t0_r1, "orders"."customer_id" AS t0_r2, "orders"."status" AS t0_r3, "orders"."total" AS t0_r4, "orders"."coupon" AS t0_r5, "orders"."placed_at" AS t0_r6, "orders"."region" AS t0_r7, "customers"."id" AS t1_r0, "customers"."email" AS t1_r1, "customers"."name" AS t1_r2, "customers"."country" AS t1_r3, "customers"."referrer_id" AS t1_r4, "customers"."is_active" AS t1_r5, "customers"."created_at" AS t1_r6, "customers"."region" AS t1_r7 FROM "orders" LEFT OUTER JOIN "customers" ON "customers"."id" = "orders"."customer_id" ORDER BY "orders"."placed_at" DESC LIMIT 10;

-- activerecord.eager_loading.18
SELECT "orders"."id" AS t0_r0, "orders"."number" AS t0_r1, "orders"."customer_id" AS t0_r2, "orders"."status" AS t0_r3, "orders"."total" AS t0_r4, "orders"."coupon" AS t0_r5, "orders"."placed_at" AS t0_r6, "orders"."region" AS t0_r7, "items"."id" AS t1_r0, "items"."order_id" AS t1_r1, "items"."product_id" AS t1_r2, "items"."quantity" AS t1_r3, "items"."price" AS t1_r4, "items"."region" AS t1_r5 FROM "orders" LEFT OUTER JOIN "items" ON "items"."order_id" = "orders"."id" WHERE "orders"."customer_id" = 66 ORDER BY "orders"."id" DESC, items.id;

-- activerecord.eager_loading.19
SELECT "orders"."id" AS t0_r0, "orders"."number" AS t0_r1, "orders"."customer_id" AS t0_r2, "orders"."status" AS t0_r3, "orders"."total" AS t0_r4, "orders"."coupon" AS t0_r5, "orders"."placed_at" AS t0_r6, "orders"."region" AS t0_r7, "products"."id" AS t1_r0, "products"."sku" AS t1_r1, "products"."name" AS t1_r2, "products"."category_id" AS t1_r3, "products"."price" AS t1_r4, "products"."stock" AS t1_r5, "products"."tags" AS t1_r6, "products"."details" AS t1_r7, "products"."retired_at" AS t1_r8, "products"."region" AS t1_r9 FROM "orders" LEFT OUTER JOIN "items" ON "items"."order_id" = "orders"."id" LEFT OUTER JOIN "products" ON "products"."id" = "items"."product_id" WHERE "orders"."placed_at" >= '2023-03-05 00:00:00' AND "orders"."placed_at" < '2023-03-06 00:00:00';

-- activerecord.eager_loading.20
SELECT "orders"."id" AS t0_r0, "orders"."number" AS t0_r1, "orders"."customer_id" AS t0_r2, "orders"."status" AS t0_r3, "orders"."total" AS t0_r4, "orders"."coupon" AS t0_r5, "orders"."placed_at" AS t0_r6, "orders"."region" AS t0_r7, "products"."id" AS t1_r0, "products"."sku" AS t1_r1, "products"."name" AS t1_r2, "products"."category_id" AS t1_r3, "products"."price" AS t1_r4, "products"."stock" AS t1_r5, "products"."tags" AS t1_r6, "products"."details" AS t1_r7, "products"."retired_at" AS t1_r8, "products"."region" AS t1_r9 FROM "orders" LEFT OUTER JOIN "items" ON "items"."order_id" = "orders"."id" LEFT OUTER JOIN "products" ON "products"."id" = "items"."product_id" WHERE "products"."sku" = 'SKU-66';

-- activerecord.eager_loading.21
SELECT "products"."id" AS t0_r0, "products"."sku" AS t0_r1, "products"."name" AS t0_r2, "products"."category_id" AS t0_r3, "products"."price" AS t0_r4, "products"."stock" AS t0_r5, "products"."tags" AS t0_r6, "products"."details" AS t0_r7, "products"."retired_at" AS t0_r8, "products"."region" AS t0_r9, "categories"."id" AS t1_r0, "categories"."parent_id" AS t1_r1, "categories"."slug" AS t1_r2, "categories"."name" AS t1_r3, "categories"."region" AS t1_r4, "reviews"."id" AS t2_r0, "reviews"."product_id" AS t2_r1, "reviews"."customer_id" AS t2_r2, "reviews"."rating" AS t2_r3, "reviews"."body" AS t2_r4, "reviews"."created_at" AS t2_r5, "reviews"."region" AS t2_r6 FROM "products" LEFT OUTER JOIN "categories" ON "categories"."id" = "products"."category_id" LEFT OUTER JOIN "reviews" ON "reviews"."product_id" = "products"."id" WHERE "products"."price" BETWEEN 10.0 AND 11.0;

-- activerecord.eager_loading.22
SELECT "items"."id" AS t0_r0, "items"."order_id" AS t0_r1, "items"."product_id" AS t0_r2, "items"."quantity" AS t0_r3, "items"."price" AS t0_r4, "items"."region" AS t0_r5, "orders"."id" AS t1_r0, "orders"."number" AS t1_r1, "orders"."customer_id" AS t1_r2, "orders"."status" AS t1_r3, "orders"."total" AS t1_r4, "orders"."coupon" AS t1_r5, "orders"."placed_at" AS t1_r6, "orders"."region" AS t1_r7, "customers"."id" AS t2_r0, "customers"."email" AS t2_r1, "customers"."name" AS t2_r2, "customers"."country" AS t2_r3, "customers"."referrer_id" AS t2_r4, "customers"."is_active" AS t2_r5, "customers"."created_at" AS t2_r6, "customers"."region" AS t2_r7, "products"."id" AS t3_r0, "products"."sku" AS t3_r1, "products"."name" AS t3_r2, "products"."category_id" AS t3_r3, "products"."price" AS t3_r4, "products"."stock" AS t3_r5, "products"."tags" AS t3_r6, "products"."details" AS t3_r7, "products"."retired_at" AS t3_r8, "products"."region" AS t3_r9, "categories"."id" AS t4_r0, "categories"."parent_id" AS t4_r1, "categories"."slug" AS t4_r2, "categories"."name" AS t4_r3, "categories"."region" AS t4_r4 FROM "items" LEFT OUTER JOIN "orders" ON "orders"."id" = "items"."order_id" LEFT OUTER JOIN "customers" ON "customers"."id" = "orders"."customer_id" LEFT OUTER JOIN "products" ON "products"."id" = "items"."product_id" LEFT OUTER JOIN "categories" ON "categories"."id" = "products"."category_id" WHERE "items"."product_id" = 66;

-- activerecord.eager_loading.23
SELECT "jobs"."id" AS t0_r0, "jobs"."queue" AS t0_r1, "jobs"."state" AS t0_r2, "jobs"."priority" AS t0_r3, "jobs"."run_at" AS t0_r4, "jobs"."worker" AS t0_r5, "jobs"."order_id" AS t0_r6, "jobs"."region" AS t0_r7, "orders"."id" AS t1_r0, "orders"."number" AS t1_r1, "orders"."customer_id" AS t1_r2, "orders"."status" AS t1_r3, "orders"."total" AS t1_r4, "orders"."coupon" AS t1_r5, "orders"."placed_at" AS t1_r6, "orders"."region" AS t1_r7, "customers"."id" AS t2_r0, "customers"."email" AS t2_r1, "customers"."name" AS t2_r2, "customers"."country" AS t2_r3, "customers"."referrer_id" AS t2_r4, "customers"."is_active" AS t2_r5, "customers"."created_at" AS t2_r6, "customers"."region" AS t2_r7 FROM "jobs" LEFT OUTER JOIN "orders" ON "orders"."id" = "jobs"."order_id" LEFT OUTER JOIN "customers" ON "customers"."id" = "orders"."customer_id" WHERE "jobs"."worker" = 'w3';

-- activerecord.eager_loading.24
SELECT "categories"."id" AS t0_r0, "categories"."parent_id" AS t0_r1, "categories"."slug" AS t0_r2, "categories"."name" AS t0_r3, "categories"."region" AS t0_r4, "parents_categories"."id" AS t1_r0, "parents_categories"."parent_id" AS t1_r1, "parents_categories"."slug" AS t1_r2, "parents_categories"."name" AS t1_r3, "parents_categories"."region" AS t1_r4, "children_categories"."id" AS t2_r0, "children_categories"."parent_id" AS t2_r1, "children_categories"."slug" AS t2_r2, "children_categories"."name" AS t2_r3, "children_categories"."region" AS t2_r4 FROM "categories" LEFT OUTER JOIN "categories" "parents_categories" ON "parents_categories"."id" = "categories"."parent_id" LEFT OUTER JOIN "categories" "children_categories" ON "children_categories"."parent_id" = "categories"."id" WHERE "categories"."slug" = 'cat-66';

-- activerecord.pages.1
SELECT "orders".* FROM "orders" ORDER BY "orders"."id" ASC LIMIT 1;

-- activerecord.pages.2
SELECT "orders".* FROM "orders" ORDER BY "orders"."id" DESC LIMIT 5;

-- activerecord.pages.4
SELECT "orders".* FROM "orders" ORDER BY "orders"."placed_at" DESC LIMIT 20 OFFSET 40;

-- activerecord.pages.5
SELECT "orders".* FROM "orders" WHERE "orders"."status" = 'paid' ORDER BY "orders"."id" ASC LIMIT 20;

-- activerecord.pages.6
SELECT "orders".* FROM "orders" WHERE "orders"."status" IN ('paid', 'shipped') ORDER BY "orders"."placed_at" DESC LIMIT 20;

-- activerecord.pages.7
SELECT "orders".* FROM "orders" WHERE ((placed_at, id) < ('2023-03-05 00:00:00', 66)) ORDER BY "orders"."placed_at" DESC, "orders"."id" DESC LIMIT 20;

-- activerecord.pages.8
SELECT "orders".* FROM "orders" INNER JOIN "customers" ON "customers"."id" = "orders"."customer_id" WHERE "customers"."is_active" = TRUE ORDER BY "orders"."placed_at" DESC LIMIT 20;

-- activerecord.pages.9
SELECT "orders".* FROM "orders" WHERE "orders"."coupon" IS NOT NULL ORDER BY "orders"."coupon" ASC, "orders"."id" ASC LIMIT 5;

-- activerecord.pages.10
SELECT "orders".* FROM "orders" WHERE "orders"."id" >= 7950 ORDER BY "orders"."id" ASC LIMIT 30;

-- activerecord.pages.11
SELECT "orders".* FROM "orders" WHERE "orders"."id" >= 7950 AND "orders"."id" > 7979 ORDER BY "orders"."id" ASC LIMIT 30;

-- activerecord.pages.12
SELECT "orders"."id" FROM "orders" WHERE "orders"."status" = 'pending' ORDER BY "orders"."id" ASC LIMIT 10;

-- activerecord.pages.13
SELECT SUM("orders"."total") FROM "orders" WHERE "orders"."status" = 'pending' AND "orders"."id" IN (331, 662, 993, 1324, 1655, 1986, 2317, 2648, 2979, 3310);

-- activerecord.pages.14
SELECT "orders"."id" FROM "orders" WHERE "orders"."status" = 'pending' AND "orders"."id" > 3310 ORDER BY "orders"."id" ASC LIMIT 10;

-- activerecord.pages.18
SELECT "customers".* FROM "customers" ORDER BY lower(name) DESC, "customers"."id" ASC LIMIT 10;

-- activerecord.pages.19
SELECT "customers".* FROM "customers" ORDER BY "customers"."country" ASC, "customers"."name" ASC, "customers"."id" ASC LIMIT 10;

-- activerecord.pages.20
SELECT "customers".* FROM "customers" LEFT OUTER JOIN "reviews" ON "reviews"."customer_id" = "customers"."id" WHERE "reviews"."id" IS NULL ORDER BY "customers"."id" DESC LIMIT 10;

-- activerecord.pages.21
SELECT DISTINCT "customers".* FROM "customers" INNER JOIN "orders" ON "orders"."customer_id" = "customers"."id" ORDER BY "customers"."id" ASC LIMIT 10;

-- activerecord.pages.22
SELECT "products".* FROM "products" WHERE "products"."retired_at" IS NULL AND "products"."stock" >= 1 ORDER BY "products"."price" DESC LIMIT 10;

-- activerecord.pages.23
SELECT "reviews".* FROM "reviews" WHERE "reviews"."product_id" IN (6, 66) ORDER BY "reviews"."created_at" DESC LIMIT 3;

-- activerecord.pages.24
SELECT "reviews"."id", "products"."name" FROM "reviews" INNER JOIN "products" ON "products"."id" = "reviews"."product_id" ORDER BY "reviews"."id" DESC LIMIT 10;

-- activerecord.calculations.1
SELECT MAX("orders"."placed_at") FROM "orders";

-- activerecord.calculations.2
SELECT MIN("orders"."placed_at") FROM "orders" WHERE "orders"."customer_id" = 66;

-- activerecord.calculations.3
SELECT MIN("orders"."placed_at") FROM "orders" WHERE "orders"."placed_at" >= '2023-03-05 00:00:00';

-- activerecord.calculations.4
SELECT COUNT(*) FROM "orders" WHERE "orders"."status" = 'pending';

-- activerecord.calculations.5
SELECT COUNT(*) FROM (SELECT 1 AS one FROM "orders" LIMIT 50) subquery_for_count;

-- activerecord.calculations.6
SELECT 1 AS one FROM "orders" LIMIT 1;

-- activerecord.calculations.7
SELECT SUM("orders"."total") AS sum_total, "orders"."status" AS orders_status FROM "orders" WHERE "orders"."placed_at" >= '2023-03-05 00:00:00' AND "orders"."placed_at" < '2023-03-06 00:00:00' GROUP BY "orders"."status";

-- activerecord.calculations.8
SELECT COUNT(*) AS count_all, "orders"."customer_id" AS orders_customer_id FROM "orders" WHERE "orders"."customer_id" IN (6, 66) GROUP BY "orders"."customer_id";

-- activerecord.calculations.10
SELECT COUNT(*) AS count_all, "customers"."country" AS customers_country FROM "orders" INNER JOIN "customers" ON "customers"."id" = "orders"."customer_id" WHERE "orders"."status" = 'pending' GROUP BY "customers"."country";

-- activerecord.calculations.11
SELECT COUNT(DISTINCT "orders"."customer_id") FROM "orders" WHERE "orders"."placed_at" >= '2023-03-05 00:00:00' AND "orders"."placed_at" < '2023-03-06 00:00:00';

-- activerecord.calculations.12
SELECT "orders"."id" FROM "orders" INNER JOIN "items" ON "items"."order_id" = "orders"."id" WHERE "orders"."customer_id" = 66 GROUP BY "orders"."id" HAVING (sum(quantity) > 4);

-- activerecord.calculations.13
SELECT "customers"."id", count(orders.id) FROM "customers" LEFT OUTER JOIN "orders" ON "orders"."customer_id" = "customers"."id" WHERE "customers"."referrer_id" = 66 GROUP BY "customers"."id";

-- activerecord.calculations.14
SELECT SUM(items.price * items.quantity) FROM "customers" INNER JOIN "orders" ON "orders"."customer_id" = "customers"."id" INNER JOIN "items" ON "items"."order_id" = "orders"."id" WHERE "customers"."email" = 'user66@example.com';

-- activerecord.calculations.15
SELECT MIN("products"."price") FROM "products" WHERE "products"."retired_at" IS NULL AND "products"."stock" >= 1;

-- activerecord.calculations.16
SELECT AVG("reviews"."rating") AS average_rating, "reviews"."product_id" AS reviews_product_id FROM "reviews" GROUP BY "reviews"."product_id" ORDER BY "reviews"."product_id" ASC LIMIT 10;

-- activerecord.calculations.17
SELECT COUNT(*) AS count_all, "jobs"."queue" AS jobs_queue, "jobs"."state" AS jobs_state FROM "jobs" GROUP BY "jobs"."queue", "jobs"."state";

-- activerecord.subqueries.1
SELECT "orders".* FROM "orders" WHERE "orders"."customer_id" IN (SELECT "customers"."id" FROM "customers" WHERE "customers"."referrer_id" = 66);

-- activerecord.subqueries.2
SELECT "orders".* FROM "orders" WHERE "orders"."customer_id" IN (SELECT "customers"."id" FROM "customers" WHERE "customers"."is_active" = TRUE AND "customers"."email" = 'user66@example.com') ORDER BY "orders"."placed_at" DESC LIMIT 1;

-- activerecord.subqueries.3
SELECT "orders".* FROM "orders" WHERE "orders"."id" IN (SELECT "items"."order_id" FROM "items" WHERE "items"."product_id" IN (SELECT "products"."id" FROM "products" WHERE "products"."category_id" = 66));

-- activerecord.subqueries.4
SELECT "email" FROM "orders" INNER JOIN "customers" ON "customers"."id" = "orders"."customer_id" WHERE "orders"."id" IN (SELECT "jobs"."order_id" FROM "jobs" WHERE "jobs"."worker" = 'w3');

-- activerecord.subqueries.5
SELECT "orders".* FROM "orders" WHERE "orders"."customer_id" IN (SELECT "customers"."id" FROM "customers" WHERE "customers"."is_active" = TRUE) AND "orders"."id" IN (SELECT "items"."order_id" FROM "items" WHERE "items"."product_id" = 66);

-- activerecord.subqueries.6
SELECT "orders".* FROM "orders" WHERE "orders"."status" = 'pending' AND "orders"."customer_id" NOT IN (SELECT "customers"."id" FROM "customers" WHERE "customers"."referrer_id" = 66);

-- activerecord.subqueries.7
SELECT "orders".* FROM "orders" WHERE "orders"."id" IN (SELECT max(id) FROM "orders" WHERE "orders"."customer_id" IN (6, 66) GROUP BY "orders"."customer_id");

-- activerecord.subqueries.8
SELECT "orders".* FROM "orders" WHERE "orders"."customer_id" IN (SELECT "customers"."id" FROM "customers" WHERE "customers"."is_active" = TRUE) ORDER BY "orders"."placed_at" DESC LIMIT 10;

-- activerecord.subqueries.9
SELECT COUNT(*) FROM "customers" WHERE "customers"."id" IN (SELECT "orders"."customer_id" FROM "orders" WHERE "orders"."status" = 'pending');

-- activerecord.subqueries.10
SELECT "customers".* FROM "customers" WHERE "customers"."id" IN (SELECT "orders"."customer_id" FROM "orders" ORDER BY "orders"."placed_at" DESC LIMIT 5);

-- activerecord.subqueries.11
SELECT "customers".* FROM "customers" WHERE "customers"."referrer_id" IN (SELECT "customers"."id" FROM "customers" WHERE "customers"."referrer_id" IN (SELECT "customers"."id" FROM "customers" WHERE "customers"."id" = 6));

-- activerecord.subqueries.12
SELECT "products".* FROM "products" WHERE "products"."id" IN (SELECT DISTINCT "reviews"."product_id" FROM "reviews" WHERE "reviews"."customer_id" = 66);

-- activerecord.subqueries.13
SELECT SUM("items"."quantity") FROM "items" WHERE "items"."order_id" IN (SELECT "orders"."id" FROM "orders" INNER JOIN "customers" ON "customers"."id" = "orders"."customer_id" WHERE "customers"."email" = 'user66@example.com');

-- activerecord.subqueries.14
SELECT "reviews".* FROM "reviews" WHERE "reviews"."product_id" IN (SELECT "products"."id" FROM "products" WHERE "products"."retired_at" IS NOT NULL);

-- activerecord.exists.1
SELECT "customers".* FROM "customers" WHERE EXISTS (SELECT "orders".* FROM "orders" WHERE "orders"."customer_id" = "customers"."id" AND "orders"."status" = 'pending');

-- activerecord.exists.2
SELECT "customers".* FROM "customers" WHERE "customers"."referrer_id" = 66 AND NOT (EXISTS (SELECT "orders".* FROM "orders" WHERE "orders"."customer_id" = "customers"."id"));

-- activerecord.exists.3
SELECT "customers".* FROM "customers" WHERE EXISTS (SELECT "orders".* FROM "orders" INNER JOIN "items" ON "items"."order_id" = "orders"."id" WHERE "orders"."customer_id" = "customers"."id" AND "items"."product_id" = 66);

-- activerecord.exists.4
SELECT "customers".* FROM "customers" WHERE EXISTS (SELECT 1 FROM "orders" WHERE "orders"."customer_id" = "customers"."id" AND "orders"."coupon" = 'SAVE6' LIMIT 1);

-- activerecord.exists.5
SELECT "customers".* FROM "customers" WHERE "customers"."is_active" = TRUE AND EXISTS (SELECT "orders".* FROM "orders" WHERE "orders"."customer_id" = "customers"."id") ORDER BY "customers"."created_at" ASC LIMIT 10;

-- activerecord.exists.6
SELECT "orders".* FROM "orders" WHERE (EXISTS (SELECT 1 FROM "items" WHERE (items.order_id = orders.id) AND "items"."product_id" IN (6, 66)));

-- activerecord.exists.7
SELECT "orders".* FROM "orders" INNER JOIN "jobs" ON "jobs"."order_id" = "orders"."id" WHERE (EXISTS (SELECT 1 FROM "items" WHERE (items.order_id = orders.id) AND "items"."product_id" = 66));

-- activerecord.exists.8
SELECT "orders".* FROM "orders" WHERE "orders"."status" = 'pending' AND (NOT EXISTS (SELECT 1 FROM "items" WHERE (items.order_id = orders.id) AND "items"."quantity" = 5));

-- activerecord.exists.9
SELECT "orders"."id", (SELECT count(*) FROM "items" WHERE (items.order_id = orders.id)) n FROM "orders" WHERE "orders"."customer_id" = 66;

-- activerecord.derived_tables.1
SELECT "orders".* FROM (SELECT "orders".* FROM "orders" WHERE "orders"."status" = 'shipped') orders WHERE "orders"."customer_id" = 66;

-- activerecord.derived_tables.2
SELECT "orders".* FROM (SELECT "orders".* FROM "orders" ORDER BY "orders"."placed_at" DESC) orders ORDER BY "orders"."placed_at" DESC LIMIT 10;

-- activerecord.derived_tables.3
SELECT "orders"."number", "email" FROM (SELECT "orders".* FROM "orders" ORDER BY "orders"."placed_at" DESC LIMIT 20) orders INNER JOIN "customers" ON "customers"."id" = "orders"."customer_id";

-- activerecord.derived_tables.4
SELECT "orders".* FROM (SELECT DISTINCT ON (customer_id) * FROM "orders" ORDER BY "orders"."customer_id" ASC, "orders"."placed_at" DESC) orders WHERE "orders"."customer_id" = 66;

-- activerecord.derived_tables.5
SELECT "reviews".* FROM (SELECT *, rank() OVER (PARTITION BY product_id ORDER BY created_at DESC) AS place FROM "reviews") reviews WHERE "reviews"."product_id" = 66 AND (place < 3);

-- activerecord.derived_tables.6
SELECT "orders".* FROM ( SELECT "orders".* FROM "orders" WHERE "orders"."status" = 'pending' UNION SELECT "orders".* FROM "orders" WHERE "orders"."customer_id" = 66 ) "orders" ORDER BY "placed_at" DESC LIMIT 5;

-- activerecord.derived_tables.7
SELECT "latest"."number" FROM "customers" LEFT JOIN LATERAL (SELECT "orders".* FROM "orders" WHERE (orders.customer_id = customers.id) ORDER BY "orders"."placed_at" DESC LIMIT 1) latest ON true WHERE "customers"."referrer_id" = 66;

-- activerecord.derived_tables.8
SELECT "c"."n" FROM "products" JOIN (SELECT "reviews"."product_id", count(*) AS n FROM "reviews" GROUP BY "reviews"."product_id") c ON c.product_id = products.id WHERE "products"."id" = 66;

-- activerecord.updates.1
SELECT "orders".* FROM "orders" WHERE "orders"."id" = 66 LIMIT 1;

-- activerecord.updates.2
UPDATE "orders" SET "status" = 'held' WHERE "orders"."id" = 66;

-- activerecord.updates.3
UPDATE "products" SET "stock" = COALESCE("stock", 0) - 1 WHERE "products"."id" IN (6, 66);

-- activerecord.updates.4
UPDATE "orders" SET "coupon" = 'LATE' WHERE "orders"."placed_at" >= '2023-03-05 00:00:00' AND "orders"."placed_at" < '2023-03-06 00:00:00';

-- activerecord.updates.5
UPDATE "orders" SET "status" = 'held' WHERE "orders"."id" IN (SELECT "orders"."id" FROM "orders" INNER JOIN "customers" ON "customers"."id" = "orders"."customer_id" WHERE "customers"."email" = 'user66@example.com');

-- activerecord.updates.6
UPDATE "orders" SET total = total - 1 WHERE "orders"."customer_id" IN (SELECT "customers"."id" FROM "customers" WHERE "customers"."referrer_id" = 66);

-- activerecord.updates.7
UPDATE "orders" SET "status" = 'paid' WHERE "orders"."id" IN (SELECT "orders"."id" FROM "orders" ORDER BY "orders"."placed_at" DESC LIMIT 5);

-- activerecord.updates.8
UPDATE "orders" SET "status" = 'lost' WHERE "orders"."id" IN (SELECT "orders"."id" FROM "orders" LEFT OUTER JOIN "jobs" ON "jobs"."order_id" = "orders"."id" WHERE "orders"."status" = 'pending' AND "jobs"."id" IS NULL);

-- activerecord.updates.9
UPDATE "products" SET stock = stock + 1 WHERE "products"."id" IN (SELECT "products"."id" FROM "products" INNER JOIN "items" ON "items"."product_id" = "products"."id" INNER JOIN "orders" ON "orders"."id" = "items"."order_id" WHERE "orders"."number" = 'N66');

-- activerecord.updates.11
UPDATE "products" SET "retired_at" = '2024-01-01 17:00:00' WHERE "products"."category_id" = 66;

-- activerecord.updates.12
INSERT INTO "categories" ("id","slug","name") VALUES (66, 'cat-66', 'New') ON CONFLICT ("id") DO UPDATE SET "slug"=excluded."slug","name"=excluded."name" RETURNING "id";

-- activerecord.updates.13
INSERT INTO "categories" ("id","slug","name") VALUES (9001, 'cat-66', 'New') ON CONFLICT DO NOTHING RETURNING "id";

-- activerecord.deletes.1
SELECT "reviews".* FROM "reviews" WHERE "reviews"."id" = 66 LIMIT 1;

-- activerecord.deletes.2
DELETE FROM "reviews" WHERE "reviews"."id" = 66;

-- activerecord.deletes.3
DELETE FROM "reviews" WHERE "reviews"."customer_id" = 66 AND "reviews"."rating" <= 4;

-- activerecord.deletes.4
DELETE FROM "reviews" WHERE "reviews"."id" IN (SELECT "reviews"."id" FROM "reviews" INNER JOIN "products" ON "products"."id" = "reviews"."product_id" WHERE "products"."sku" = 'SKU-66');

-- activerecord.deletes.5
DELETE FROM "reviews" WHERE "reviews"."customer_id" IN (SELECT "customers"."id" FROM "customers" WHERE "customers"."referrer_id" = 66);

-- activerecord.deletes.6
DELETE FROM "items" WHERE "items"."id" IN (SELECT "items"."id" FROM "items" INNER JOIN "orders" ON "orders"."id" = "items"."order_id" INNER JOIN "customers" ON "customers"."id" = "orders"."customer_id" WHERE "customers"."email" = 'user66@example.com');

-- activerecord.deletes.9
DELETE FROM "items" WHERE "items"."order_id" = 67 AND "items"."product_id" = 134;

-- activerecord.deletes.10
DELETE FROM "jobs" WHERE "jobs"."id" IN (SELECT "jobs"."id" FROM "jobs" WHERE "jobs"."state" = 'done' ORDER BY "jobs"."run_at" ASC LIMIT 10);

-- activerecord.queues.1
SELECT "jobs"."id" FROM "jobs" WHERE "jobs"."state" = 'ready' AND "jobs"."queue" = 'mail' ORDER BY "jobs"."priority" ASC, "jobs"."id" ASC LIMIT 5 FOR UPDATE SKIP LOCKED;

-- activerecord.queues.2
SELECT "jobs".* FROM "jobs" WHERE "jobs"."state" = 'ready' AND "jobs"."run_at" <= '2024-01-01 17:00:00' ORDER BY "jobs"."run_at" ASC LIMIT 1 FOR UPDATE SKIP LOCKED;

-- activerecord.queues.3
SELECT "jobs".* FROM "jobs" WHERE "jobs"."state" = 'ready' AND ("jobs"."worker" IS NULL OR "jobs"."worker" = 'w3') ORDER BY "jobs"."run_at" ASC LIMIT 5;

-- activerecord.queues.4
UPDATE "jobs" SET "worker" = 'w9' WHERE "jobs"."id" IN (SELECT "jobs"."id" FROM "jobs" WHERE "jobs"."state" = 'ready' AND "jobs"."queue" = 'mail' ORDER BY "jobs"."priority" ASC, "jobs"."id" ASC LIMIT 5 FOR UPDATE SKIP LOCKED);

-- activerecord.queues.5
SELECT "jobs".* FROM "jobs" WHERE "jobs"."id" IN (SELECT "jobs"."id" FROM "jobs" WHERE "jobs"."state" = 'ready' AND "jobs"."queue" = 'mail' ORDER BY "jobs"."priority" ASC, "jobs"."id" ASC LIMIT 20) ORDER BY "jobs"."id" ASC LIMIT 1 FOR UPDATE SKIP LOCKED;

-- activerecord.queues.6
SELECT "jobs".* FROM "jobs" INNER JOIN "orders" ON "orders"."id" = "jobs"."order_id" WHERE "jobs"."state" = 'ready' AND "jobs"."queue" = 'mail' ORDER BY "jobs"."priority" ASC, "jobs"."id" ASC LIMIT 1 FOR UPDATE OF jobs SKIP LOCKED;

-- activerecord.queues.7
SELECT MIN("jobs"."run_at") AS minimum_run_at, "jobs"."worker" AS jobs_worker FROM "jobs" WHERE "jobs"."state" = 'running' GROUP BY "jobs"."worker";

-- activerecord.queues.8
UPDATE "jobs" SET "state" = 'running' WHERE "jobs"."id" IN (SELECT "jobs"."id" FROM "jobs" WHERE "jobs"."state" = 'ready' AND "jobs"."queue" = 'mail' ORDER BY "jobs"."priority" ASC, "jobs"."id" ASC LIMIT 3);

-- activerecord.queues.9
SELECT "products".* FROM "products" WHERE "products"."id" IN (SELECT "items"."product_id" FROM "items" WHERE "items"."order_id" = 66) ORDER BY "products"."id" ASC FOR UPDATE;
