-- A shop with a warehouse and a help desk, for MySQL 8 and MariaDB 10. Rows come from seeded_rows.py.
CREATE TABLE country (
  code char(2) NOT NULL PRIMARY KEY COMMENT 'ISO 3166',
  name varchar(60) NOT NULL UNIQUE,
  in_union tinyint(1) NOT NULL DEFAULT 0
) COMMENT 'Where we deliver; it''s not "everywhere"';
CREATE TABLE currency (
  code char(3) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY,
  digits tinyint unsigned NOT NULL DEFAULT 2,
  symbol varchar(8)
);
CREATE TABLE exchange_rate (
  currency char(3) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  day date NOT NULL,
  rate decimal(18,8) NOT NULL,
  PRIMARY KEY (currency, day),
  FOREIGN KEY (currency) REFERENCES currency (code) ON UPDATE CASCADE
);
CREATE TABLE Customer (
  CustomerId bigint unsigned NOT NULL AUTO_INCREMENT PRIMARY KEY,
  Email varchar(120) NOT NULL COMMENT 'Compared without case',
  FirstName varchar(40) NOT NULL,
  LastName varchar(40) NOT NULL,
  FullName varchar(81) AS (concat(FirstName, ' ', LastName)) VIRTUAL,
  born date,
  is_active tinyint(1) NOT NULL DEFAULT 1,
  tier enum('basic','silver','gold','it''s, special') NOT NULL DEFAULT 'basic',
  created_at timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,
  updated_at datetime(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6) ON UPDATE CURRENT_TIMESTAMP(6),
  UNIQUE KEY email (Email),
  KEY name (LastName, FirstName) COMMENT 'For the search form'
) AUTO_INCREMENT = 1000 COMMENT 'People who buy';
CREATE TABLE address (
  id int unsigned NOT NULL AUTO_INCREMENT PRIMARY KEY,
  customer_id bigint unsigned NOT NULL,
  country char(2) NOT NULL,
  street varchar(200) NOT NULL,
  postcode int(5) unsigned zerofill,
  latitude double,
  longitude float,
  KEY name (street(20)),
  CONSTRAINT address_of FOREIGN KEY (customer_id) REFERENCES Customer (CustomerId) ON DELETE CASCADE,
  FOREIGN KEY (country) REFERENCES country (code)
);
CREATE TABLE login (
  token binary(16) NOT NULL PRIMARY KEY,
  customer_id bigint unsigned NOT NULL,
  peer varbinary(16),
  started_at timestamp(3) NULL,
  is_remembered bit(1) NOT NULL DEFAULT b'0',
  rights bit(12) DEFAULT b'101',
  FOREIGN KEY (customer_id) REFERENCES Customer (CustomerId)
);
CREATE TABLE category (
  id smallint unsigned NOT NULL AUTO_INCREMENT PRIMARY KEY,
  parent_id smallint unsigned,
  name varchar(50) NOT NULL,
  KEY name (name),
  FOREIGN KEY (parent_id) REFERENCES category (id) ON DELETE SET NULL
);
CREATE TABLE supplier (
  id mediumint NOT NULL AUTO_INCREMENT PRIMARY KEY,
  name varchar(80) NOT NULL,
  founded year,
  remark tinytext
) DEFAULT CHARSET latin1;
CREATE TABLE product (
  id int NOT NULL AUTO_INCREMENT PRIMARY KEY,
  sku varchar(24) COLLATE utf8mb4_bin NOT NULL UNIQUE,
  category_id smallint unsigned,
  name varchar(120) NOT NULL,
  description mediumtext,
  price decimal(10,2) NOT NULL COMMENT 'Without tax,\nin the shop''s currency \\ unit',
  gross decimal(12,2) AS (round(price * 1.19, 2)) STORED,
  labels set('new','sale','fragile') NOT NULL DEFAULT '',
  attributes json,
  KEY name (name),
  FULLTEXT KEY words (name, description),
  CONSTRAINT price_is_sane CHECK (price >= 0),
  FOREIGN KEY (category_id) REFERENCES category (id)
) COMMENT 'What is sold';
CREATE TABLE product_image (
  product_id int NOT NULL,
  position tinyint NOT NULL,
  image longblob NOT NULL,
  thumbnail blob,
  PRIMARY KEY (product_id, position),
  KEY thumbnail (thumbnail(8)),
  FOREIGN KEY (product_id) REFERENCES product (id) ON DELETE CASCADE
);
CREATE TABLE product_supplier (
  product_id int NOT NULL,
  supplier_id mediumint NOT NULL,
  cost decimal(9,4) unsigned,
  PRIMARY KEY (product_id, supplier_id),
  FOREIGN KEY (product_id) REFERENCES product (id),
  FOREIGN KEY (supplier_id) REFERENCES supplier (id)
);
CREATE TABLE tag (
  id int NOT NULL AUTO_INCREMENT PRIMARY KEY,
  name varchar(200) NOT NULL,
  UNIQUE KEY name (name(30))
);
CREATE TABLE product_tag (
  product_id int NOT NULL,
  tag_id int NOT NULL,
  PRIMARY KEY (product_id, tag_id),
  FOREIGN KEY (product_id) REFERENCES product (id),
  FOREIGN KEY (tag_id) REFERENCES tag (id)
);
CREATE TABLE warehouse (
  id tinyint unsigned NOT NULL AUTO_INCREMENT PRIMARY KEY,
  name varchar(40) NOT NULL,
  opens time NOT NULL DEFAULT '08:00:00',
  closes time(3)
);
CREATE TABLE shelf (
  warehouse_id tinyint unsigned NOT NULL,
  `row` smallint NOT NULL,
  `load in kg` float,
  PRIMARY KEY (warehouse_id, `row`),
  FOREIGN KEY (warehouse_id) REFERENCES warehouse (id)
);
CREATE TABLE stock (
  id bigint NOT NULL AUTO_INCREMENT PRIMARY KEY,
  warehouse_id tinyint unsigned NOT NULL,
  `row` smallint NOT NULL,
  product_id int NOT NULL,
  amount mediumint unsigned NOT NULL DEFAULT 0,
  FOREIGN KEY (warehouse_id, `row`) REFERENCES shelf (warehouse_id, `row`),
  FOREIGN KEY (product_id) REFERENCES product (id)
);
CREATE TABLE coupon (
  code varchar(16) NOT NULL PRIMARY KEY,
  percent tinyint NOT NULL,
  valid_from datetime NOT NULL,
  valid_until datetime,
  CONSTRAINT percent_range CHECK (percent BETWEEN 0 AND 127)
);
CREATE TABLE `order` (
  id bigint unsigned NOT NULL AUTO_INCREMENT PRIMARY KEY,
  customer_id bigint unsigned NOT NULL,
  coupon varchar(16),
  status enum('open','paid','sent','cancelled') NOT NULL,
  placed_at datetime NOT NULL,
  note text,
  KEY recent (placed_at DESC),
  FOREIGN KEY (customer_id) REFERENCES Customer (CustomerId),
  FOREIGN KEY (coupon) REFERENCES coupon (code)
) AUTO_INCREMENT = 5000000000 COMMENT 'One purchase';
CREATE TABLE order_line (
  order_id bigint unsigned NOT NULL,
  line smallint unsigned NOT NULL,
  product_id int NOT NULL,
  quantity smallint unsigned NOT NULL DEFAULT 1,
  price decimal(10,2) NOT NULL,
  PRIMARY KEY (order_id, line),
  FOREIGN KEY (order_id) REFERENCES `order` (id) ON DELETE CASCADE,
  FOREIGN KEY (product_id) REFERENCES product (id)
);
CREATE TABLE payment (
  id char(36) NOT NULL DEFAULT (uuid()) PRIMARY KEY,
  order_id bigint unsigned NOT NULL,
  amount decimal(12,2) NOT NULL,
  answer json,
  FOREIGN KEY (order_id) REFERENCES `order` (id)
);
CREATE TABLE carrier (
  id int NOT NULL AUTO_INCREMENT PRIMARY KEY,
  name varchar(40) NOT NULL DEFAULT 'unknown; ask',
  `größe` int COMMENT 'Größtes Paket in cm'
);
CREATE TABLE shipment (
  id int NOT NULL AUTO_INCREMENT PRIMARY KEY,
  order_id bigint unsigned NOT NULL,
  carrier_id int NOT NULL,
  sent_on date NOT NULL,
  arrived_on date,
  FOREIGN KEY (order_id) REFERENCES `order` (id),
  FOREIGN KEY (carrier_id) REFERENCES carrier (id)
);
CREATE TABLE refund (
  id int NOT NULL AUTO_INCREMENT PRIMARY KEY,
  payment_id char(36) NOT NULL UNIQUE,
  reason longtext,
  FOREIGN KEY (payment_id) REFERENCES payment (id)
);
CREATE TABLE review (
  id int NOT NULL AUTO_INCREMENT PRIMARY KEY,
  product_id int NOT NULL,
  customer_id bigint unsigned,
  stars tinyint unsigned NOT NULL,
  is_verified tinyint(1),
  body text,
  UNIQUE KEY once (product_id, customer_id),
  FOREIGN KEY (product_id) REFERENCES product (id),
  FOREIGN KEY (customer_id) REFERENCES Customer (CustomerId) ON DELETE SET NULL
);
CREATE TABLE employee (
  id int NOT NULL AUTO_INCREMENT PRIMARY KEY,
  manager_id int,
  `user` varchar(30) NOT NULL UNIQUE,
  hired date NOT NULL,
  FOREIGN KEY (manager_id) REFERENCES employee (id)
);
CREATE TABLE ticket (
  id int NOT NULL AUTO_INCREMENT PRIMARY KEY,
  employee_id int,
  status enum('open','closed') NOT NULL DEFAULT 'open',
  subject varchar(200) NOT NULL,
  touched_at timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP,
  KEY status (status),
  FOREIGN KEY (employee_id) REFERENCES employee (id)
);
CREATE TABLE ticket_status (
  ticket_id int NOT NULL,
  changed_at datetime(3) NOT NULL,
  message text NOT NULL,
  PRIMARY KEY (ticket_id, changed_at),
  FOREIGN KEY (ticket_id) REFERENCES ticket (id)
) COMMENT 'Has the name that the type of ticket.status would like';
CREATE TABLE setting (
  `key` varchar(64) NOT NULL PRIMARY KEY,
  `value` text
) ENGINE MyISAM;
CREATE TABLE page_view (
  seen_at datetime NOT NULL,
  path varchar(255) NOT NULL,
  visitor_hash bigint unsigned NOT NULL,
  KEY seen (seen_at)
) COMMENT 'Has no key' PARTITION BY HASH (year(seen_at)) PARTITIONS 2;
CREATE TABLE legacy_contract (
  id int NOT NULL AUTO_INCREMENT PRIMARY KEY,
  signed date NOT NULL DEFAULT '0000-00-00',
  ended datetime NOT NULL
);

CREATE VIEW order_total AS
  SELECT o.id, o.customer_id, o.status, sum(l.quantity * l.price) AS total, count(*) AS `lines`
  FROM `order` o JOIN order_line l ON l.order_id = o.id GROUP BY o.id, o.customer_id, o.status;
CREATE VIEW best_customer AS
  SELECT c.CustomerId, c.FullName, sum(t.total) AS spent, if(c.is_active, 'yes', 'no') AS active
  FROM Customer c JOIN order_total t ON t.customer_id = c.CustomerId
  WHERE t.status <> 'cancelled' GROUP BY c.CustomerId, c.FullName, c.is_active HAVING spent > 10;
CREATE VIEW active_customer AS
  SELECT CustomerId, Email, concat(tier, ': ', ifnull(year(born), '?')) AS label,
         length(FirstName) AS bytes, char_length(FirstName) AS letters
  FROM Customer WHERE is_active = 1 AND Email LIKE '%A%';
CREATE VIEW monthly_orders AS
  SELECT date_format(placed_at, '%Y-%m') AS month, count(*) AS orders, sum(status = 'paid') AS paid
  FROM `order` GROUP BY date_format(placed_at, '%Y-%m');
CREATE VIEW product_rating AS
  SELECT p.id, round(avg(r.stars), 2) AS stars, sum(r.is_verified) AS verified,
         group_concat(r.id ORDER BY r.id SEPARATOR '|') AS reviews, p.price / 3 AS third
  FROM product p LEFT JOIN review r ON r.product_id = p.id GROUP BY p.id;
CREATE VIEW on_sale AS
  SELECT id, json_unquote(json_extract(attributes, '$.colour')) AS colour
  FROM product WHERE find_in_set('sale', labels) AND NOT EXISTS (SELECT 1 FROM stock WHERE product_id = product.id AND amount = 0);
CREATE VIEW delivery AS
  SELECT s.id, datediff(s.arrived_on, s.sent_on) AS days, timestampdiff(DAY, o.placed_at, s.sent_on) AS waited,
         s.sent_on + INTERVAL 14 DAY AS due, greatest(s.sent_on, s.arrived_on) AS latest,
         CASE WHEN s.arrived_on IS NULL THEN 'on its way' ELSE c.name END AS state
  FROM shipment s JOIN `order` o ON o.id = s.order_id JOIN carrier c ON c.id = s.carrier_id;
CREATE VIEW everybody AS
  SELECT 'customer' AS kind, CustomerId AS id FROM Customer UNION ALL SELECT 'employee', id FROM employee;
