-- The tables of a shop, with the indexes that its developers would have made.
-- Every table has a region from 0 to 9, at which row policies look.

CREATE TABLE customers (
    id bigint PRIMARY KEY,
    email varchar(100) NOT NULL UNIQUE,
    name varchar(100) NOT NULL,
    country varchar(3) NOT NULL,
    referrer_id bigint,
    is_active boolean NOT NULL,
    created_at timestamptz NOT NULL,
    region integer NOT NULL DEFAULT 0
);
CREATE INDEX ON customers (email varchar_pattern_ops);
CREATE INDEX ON customers (upper(email));
CREATE INDEX ON customers (lower(name));
CREATE INDEX ON customers (country, name);
CREATE INDEX ON customers (referrer_id);
CREATE INDEX ON customers (created_at);
INSERT INTO customers
SELECT n, 'user' || n || '@example.com', 'Name ' || n * 7 % 2003, 'C' || n % 41,
    CASE WHEN n % 4 <> 0 AND n > 4 THEN n / 4 END, n % 13 <> 0,
    timestamptz '2022-01-01 00:00Z' + n * interval '4 hours', n % 10
FROM generate_series(1, 3000) n;

CREATE TABLE categories (
    id bigint PRIMARY KEY,
    parent_id bigint,
    slug varchar(50) NOT NULL UNIQUE,
    name varchar(100) NOT NULL,
    region integer NOT NULL DEFAULT 0
);
CREATE INDEX ON categories (parent_id);
INSERT INTO categories
SELECT n, nullif(n / 5, 0), 'cat-' || n, 'Category ' || n % 500, n % 10
FROM generate_series(1, 2000) n;

CREATE TABLE products (
    id bigint PRIMARY KEY,
    sku varchar(20) NOT NULL UNIQUE,
    name varchar(100) NOT NULL,
    category_id bigint NOT NULL REFERENCES categories,
    price numeric(10, 2) NOT NULL,
    stock integer NOT NULL,
    tags text[] NOT NULL,
    details jsonb NOT NULL,
    retired_at timestamptz,
    region integer NOT NULL DEFAULT 0
);
CREATE INDEX ON products (category_id);
CREATE INDEX ON products (price);
CREATE INDEX ON products (retired_at) WHERE retired_at IS NOT NULL;
CREATE INDEX ON products USING gin (tags);
CREATE INDEX ON products USING gin (details);
CREATE INDEX ON products ((details ->> 'ean'));
INSERT INTO products
SELECT n, 'SKU-' || n, 'Product ' || n % 1500, 1 + n % 1000, (100 + n * 37 % 3001 * 10) / 100.0,
    n * 11 % 97, ARRAY['common' || n % 3, 'tag' || n % 600],
    jsonb_build_object('ean', 'E' || n, 'brand', 'brand' || n % 400),
    CASE WHEN n % 150 = 0 THEN timestamptz '2023-01-01 00:00Z' + n * interval '1 hour' END, n % 10
FROM generate_series(1, 3000) n;

CREATE TABLE orders (
    id bigint PRIMARY KEY,
    number varchar(20) NOT NULL UNIQUE,
    customer_id bigint NOT NULL REFERENCES customers,
    status varchar(10) NOT NULL,
    total numeric(10, 2) NOT NULL,
    coupon varchar(20),
    placed_at timestamptz NOT NULL,
    region integer NOT NULL DEFAULT 0
);
CREATE INDEX ON orders (customer_id, placed_at);
CREATE INDEX ON orders (placed_at);
CREATE INDEX ON orders (status);
CREATE INDEX ON orders (coupon) WHERE coupon IS NOT NULL;
INSERT INTO orders
SELECT n, 'N' || n, 1 + n % 2000,
    CASE WHEN n % 331 = 0 THEN 'pending' WHEN n % 7 = 0 THEN 'paid' ELSE 'shipped' END,
    (500 + n * 53 % 8009 * 5) / 100.0, CASE WHEN n % 23 = 0 THEN 'SAVE' || n % 60 END,
    timestamptz '2023-01-01 00:00Z' + n * interval '1 hour', n % 10
FROM generate_series(1, 8000) n;

CREATE TABLE items (
    id bigint PRIMARY KEY,
    order_id bigint NOT NULL REFERENCES orders,
    product_id bigint NOT NULL REFERENCES products,
    quantity integer NOT NULL,
    price numeric(10, 2) NOT NULL,
    region integer NOT NULL DEFAULT 0,
    UNIQUE (order_id, product_id)
);
CREATE INDEX ON items (product_id);
INSERT INTO items
SELECT n, (n + 1) / 2, 1 + n % 2801, 1 + n % 5, (100 + n * 37 % 3001 * 10) / 100.0, n % 10
FROM generate_series(1, 15000) n;

CREATE TABLE reviews (
    id bigint PRIMARY KEY,
    product_id bigint NOT NULL REFERENCES products,
    customer_id bigint NOT NULL REFERENCES customers,
    rating integer NOT NULL,
    body text,
    created_at timestamptz NOT NULL,
    region integer NOT NULL DEFAULT 0
);
CREATE INDEX ON reviews (product_id, created_at DESC);
CREATE INDEX ON reviews (customer_id);
INSERT INTO reviews
SELECT n, 1 + n % 1301, 1 + n * 3 % 1699, 1 + n % 5, CASE WHEN n % 3 <> 0 THEN 'Review ' || n END,
    timestamptz '2023-02-01 00:00Z' + n * interval '1 hour', n % 10
FROM generate_series(1, 4000) n;

CREATE TABLE jobs (
    id bigint PRIMARY KEY,
    queue varchar(20) NOT NULL,
    state varchar(10) NOT NULL,
    priority integer NOT NULL,
    run_at timestamptz NOT NULL,
    worker varchar(20),
    order_id bigint REFERENCES orders,
    region integer NOT NULL DEFAULT 0
);
CREATE INDEX ON jobs (queue, priority, id) WHERE state = 'ready';
CREATE INDEX ON jobs (state, run_at);
CREATE INDEX ON jobs (worker);
CREATE INDEX ON jobs (order_id);
INSERT INTO jobs
SELECT n, (ARRAY['mail', 'billing', 'export'])[1 + n % 3],
    CASE WHEN n % 101 = 0 THEN 'running' WHEN n > 1000 THEN 'ready' ELSE 'done' END, n % 7,
    timestamptz '2024-01-01 00:00Z' + n * interval '1 minute',
    CASE WHEN n % 101 = 0 THEN 'w' || n % 8 END, CASE WHEN n % 6 <> 0 THEN n END, n % 10
FROM generate_series(1, 3000) n;
