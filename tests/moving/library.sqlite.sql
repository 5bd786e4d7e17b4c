-- A town's library, as schemas of SQLite grow. Rows come from seeded_rows.py.
CREATE TABLE branch ( -- A building; it's open to all
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL UNIQUE COLLATE NOCASE, -- As on the door
  latitude REAL,
  longitude DOUBLE PRECISION /* East is positive */
);
CREATE TABLE opening_hour (
  branch_id INTEGER NOT NULL REFERENCES branch ON DELETE CASCADE,
  weekday TINYINT NOT NULL CHECK (weekday >= 0),
  opens TIME NOT NULL DEFAULT '09:00:00',
  PRIMARY KEY (branch_id, weekday)
) WITHOUT ROWID;
CREATE TABLE room (
  id INTEGER PRIMARY KEY AUTOINCREMENT,
  branch_id INT NOT NULL REFERENCES branch (id),
  name VARCHAR(40) NOT NULL,
  seats SMALLINT DEFAULT 4,
  UNIQUE (branch_id, name) ON CONFLICT ABORT
);
CREATE TABLE [Member] (
  -- Somebody with a card
  [MemberId] INTEGER NOT NULL,
  [Email] NVARCHAR(120) NOT NULL COLLATE NOCASE,
  [First Name] NVARCHAR(40) NOT NULL,
  -- The family's name
  [LastName] NVARCHAR(40) NOT NULL,
  [Born] DATE,
  [IsActive] BOOLEAN NOT NULL DEFAULT 1,
  [JoinedAt] DATETIME NOT NULL DEFAULT CURRENT_TIMESTAMP,
  CONSTRAINT [PK_Member] PRIMARY KEY ([MemberId] AUTOINCREMENT)
);
CREATE UNIQUE INDEX member_email ON Member (Email);
CREATE INDEX member_name ON Member (lower(LastName), [First Name] DESC);
CREATE TABLE card (
  number CHAR(12) PRIMARY KEY NOT NULL,
  member_id INTEGER NOT NULL REFERENCES member (memberid) ON UPDATE CASCADE,
  is_blocked BOOL DEFAULT FALSE,
  pin BLOB
);
CREATE INDEX usable_card ON card (member_id) WHERE is_blocked = 0;
CREATE TABLE language (code TEXT PRIMARY KEY NOT NULL, name TEXT NOT NULL) STRICT, WITHOUT ROWID;
CREATE TABLE publisher (id INTEGER PRIMARY KEY ASC, name TEXT NOT NULL, town TEXT DEFAULT "unknown");
CREATE TABLE author (
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  born INT,
  initial TEXT GENERATED ALWAYS AS (substr(name, 1, 1)) VIRTUAL
);
CREATE TABLE series (id INTEGER PRIMARY KEY, title CLOB NOT NULL);
CREATE TABLE book (
  id INTEGER PRIMARY KEY AUTOINCREMENT,
  isbn VARYING CHARACTER(17) UNIQUE, -- With hyphens
  title TEXT NOT NULL CHECK (length(title) > 0),
  language TEXT REFERENCES language,
  publisher_id INTEGER,
  series_id INTEGER REFERENCES series ON DELETE SET NULL,
  price DECIMAL(8, 2),
  pages UNSIGNED BIG INT,
  details JSON,
  FOREIGN KEY (publisher_id) REFERENCES publisher (id) DEFERRABLE INITIALLY DEFERRED
);
CREATE INDEX book_title ON book (title COLLATE NOCASE);
CREATE TABLE book_author (
  book_id INTEGER NOT NULL REFERENCES book,
  author_id INTEGER NOT NULL REFERENCES author,
  PRIMARY KEY (book_id, author_id)
);
CREATE TABLE subject (id INTEGER PRIMARY KEY, parent_id INTEGER REFERENCES subject, name TEXT NOT NULL);
CREATE TABLE book_subject (
  book_id INTEGER NOT NULL REFERENCES book,
  subject_id INTEGER NOT NULL REFERENCES subject,
  PRIMARY KEY (book_id, subject_id)
) WITHOUT ROWID;
CREATE TABLE cover (book_id INTEGER PRIMARY KEY REFERENCES book, image BLOB NOT NULL DEFAULT x'00');
CREATE TABLE "copy" (
  id INTEGER PRIMARY KEY,
  book_id INTEGER NOT NULL REFERENCES book,
  branch_id INTEGER NOT NULL REFERENCES branch,
  "condition" TEXT NOT NULL DEFAULT 'good',
  bought DATE DEFAULT (date('now'))
);
CREATE TABLE loan ( -- A copy that is, or was, with a member
  id INTEGER PRIMARY KEY AUTOINCREMENT,
  copy_id INTEGER NOT NULL REFERENCES "copy",
  member_id INTEGER NOT NULL REFERENCES Member,
  lent_at DATETIME NOT NULL DEFAULT (datetime('now')),
  returned_at TIMESTAMP, -- NULL while it is out
  renewals INTEGER NOT NULL DEFAULT 0
);
CREATE INDEX open_loan ON loan (member_id, lent_at) WHERE returned_at IS NULL;
CREATE TABLE reservation (
  member_id INTEGER NOT NULL REFERENCES Member,
  book_id INTEGER NOT NULL REFERENCES book,
  position INTEGER NOT NULL,
  CONSTRAINT one_each UNIQUE (member_id, book_id)
);
CREATE TABLE fine (
  id INTEGER PRIMARY KEY,
  loan_id INTEGER NOT NULL REFERENCES loan,
  amount NUMERIC NOT NULL,
  days INT NOT NULL,
  doubled INT AS (days * 2) STORED,
  is_paid BOOLEAN NOT NULL DEFAULT 0
);
CREATE TABLE receipt (id INTEGER PRIMARY KEY, fine_id INTEGER UNIQUE REFERENCES fine, amount FLOAT);
CREATE TABLE staff (id INTEGER PRIMARY KEY, boss_id INTEGER REFERENCES staff, `user` TEXT NOT NULL UNIQUE);
CREATE TABLE shift (
  staff_id INTEGER NOT NULL REFERENCES staff,
  day DATE NOT NULL,
  hours REAL NOT NULL DEFAULT 7.5,
  PRIMARY KEY (staff_id, day)
);
CREATE TABLE swap (
  id INTEGER PRIMARY KEY,
  staff_id INTEGER NOT NULL,
  day DATE NOT NULL,
  FOREIGN KEY (staff_id, day) REFERENCES shift
);
CREATE TABLE event (id INTEGER PRIMARY KEY, room_id INTEGER REFERENCES room, title TEXT, starts DATETIME);
CREATE TABLE attendance (
  event_id INTEGER NOT NULL REFERENCES event,
  member_id INTEGER NOT NULL REFERENCES Member,
  PRIMARY KEY (event_id, member_id)
);
CREATE TABLE rating (
  id INTEGER PRIMARY KEY,
  book_id INTEGER NOT NULL REFERENCES book,
  stars INT2 NOT NULL,
  body TEXT
);
CREATE TABLE vendor (id INTEGER PRIMARY KEY, name TEXT NOT NULL);
ALTER TABLE vendor ADD COLUMN discount REAL DEFAULT -0.5;
CREATE TABLE "order" (id INTEGER PRIMARY KEY AUTOINCREMENT, vendor_id INTEGER REFERENCES vendor, "group" TEXT);
CREATE TABLE preference (name TEXT PRIMARY KEY NOT NULL, value);
CREATE TABLE gate_count (seen DATETIME NOT NULL, people INTEGER NOT NULL);
CREATE TABLE old_catalog (id INTEGER PRIMARY KEY, year INTEGER, shelf VARCHAR(3), added DATE, weight INT);

CREATE VIEW on_loan AS -- What is out; by whom
  SELECT l.id, b.title, m.[First Name] || ' ' || m.LastName AS who, date(l.lent_at, '+21 days') AS due
  FROM loan l JOIN "copy" c ON c.id = l.copy_id JOIN book b ON b.id = c.book_id
  JOIN member m ON m.memberid = l.member_id WHERE l.returned_at IS NULL AND m.IsActive;
CREATE VIEW loans_by_month (month, loans, returned) AS
  SELECT strftime('%Y-%m', lent_at), count(*), sum(returned_at IS NOT NULL) FROM loan GROUP BY 1;
CREATE VIEW debt AS
  SELECT l.member_id, round(total(f.amount), 2) AS owed, max(f.days) / 7 AS weeks, count(*)
  FROM fine f, loan l WHERE l.id = f.loan_id AND f.is_paid = 0 GROUP BY l.member_id;
CREATE VIEW book_rating AS
  SELECT b.id, round(avg(stars), 1) AS stars, iif(count(r.id), 'rated', 'new') AS state,
         ifnull(json_extract(b.details, '$.colour'), 'none') AS colour
  FROM book b LEFT JOIN rating r ON r.book_id = b.id GROUP BY b.id;
CREATE VIEW subject_depth AS
  WITH RECURSIVE walk (id, depth) AS (
    SELECT id, 0 FROM subject WHERE parent_id IS NULL
    UNION ALL SELECT s.id, depth + 1 FROM subject s JOIN walk ON s.parent_id = walk.id)
  SELECT * FROM walk;
CREATE VIEW a_reader AS SELECT who, count(*) AS books FROM on_loan WHERE title LIKE '%O%' GROUP BY who;
CREATE VIEW loan_length AS
  SELECT rowid AS id, CAST(julianday(returned_at) - julianday(lent_at) AS INTEGER) AS days,
         rank() OVER (PARTITION BY member_id ORDER BY returned_at) AS turn, max(renewals, 3) AS at_least
  FROM loan;
