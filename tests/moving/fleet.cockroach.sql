# 1 column
# row 1
CREATE SCHEMA depot;
CREATE TYPE public.state AS ENUM ('parked', 'moving');
CREATE SEQUENCE public.ticket_seq MINVALUE 1 MAXVALUE 9223372036854775807 INCREMENT 1 START 1;
CREATE TABLE public.van (
	id INT8 NOT NULL DEFAULT unique_rowid(),
	plate STRING(12) NOT NULL,
	town STRING COLLATE de NULL,
	state public.state NOT NULL DEFAULT 'parked':::public.state,
	seats INT NULL DEFAULT 2:::INT8,
	doubled INT8 NULL AS (seats * 2:::INT8) STORED,
	tags STRING[] NULL DEFAULT ARRAY[]:::STRING[],
	photo BYTES NULL DEFAULT b'\x00',
	extra JSONB NULL,
	seen TIMESTAMPTZ NULL DEFAULT current_timestamp():::TIMESTAMPTZ ON UPDATE now():::TIMESTAMPTZ,
	CONSTRAINT "primary" PRIMARY KEY (id ASC),
	UNIQUE INDEX van_plate_key (plate ASC),
	INDEX by_town (town DESC) STORING (seats) WHERE seats > 0:::INT8,
	INVERTED INDEX van_extra_idx (extra),
	FAMILY "primary" (id, plate, town, state, seats, doubled, tags, seen),
	FAMILY large (photo, extra),
	CONSTRAINT check_seats CHECK (seats > (-1):::INT8)
) LOCALITY REGIONAL BY TABLE IN PRIMARY REGION;
COMMENT ON TABLE public.van IS e'What\'s driven';
COMMENT ON INDEX public.van@by_town IS 'For the map';
CREATE TABLE depot."Trip" (
	ticket INT8 NOT NULL DEFAULT nextval('public.ticket_seq'::REGCLASS),
	van_id INT8 NULL,
	km FLOAT8 NULL,
	took INTERVAL NULL,
	crdb_internal_km_shard_8 INT8 NOT VISIBLE NOT NULL AS (mod(fnv32(crdb_internal.datums_to_bytes(km)), 8:::INT8)) VIRTUAL,
	rowid INT8 NOT VISIBLE NOT NULL DEFAULT unique_rowid(),
	CONSTRAINT "Trip_pkey" PRIMARY KEY (rowid ASC),
	INDEX by_town (km ASC) USING HASH WITH (bucket_count=8)
) WITH (ttl = 'on', ttl_expire_after = '3 mons':::INTERVAL);
CREATE TABLE note (
	body STRING NULL,
	FAMILY "primary" (body, rowid)
);
CREATE VIEW public.driven (plate, km, far) AS SELECT v.plate, IFNULL(sum(t.km), 0.0:::FLOAT8), IF(count(t.km) > 1, 'yes':::STRING, CAST(0 AS STRING)) FROM fleet.public.van AS v LEFT JOIN fleet.depot."Trip" AS t ON t.van_id = v.id GROUP BY v.plate;
ALTER TABLE public.van CONFIGURE ZONE USING gc.ttlseconds = 600;

SELECT setval('public.ticket_seq', 3, false);

INSERT INTO public.van (id, plate, town, state, seats, tags, photo, extra, seen) VALUES
	(700000000000000001, 'A 1', e'K\u00F6ln' COLLATE de, 'moving', 3, ARRAY['a,b':::STRING,e'it\'s "so"':::STRING,NULL], b'\x00\xff;', '{"a": 1}', '2020-01-01 10:00:00+00:00'),
	(700000000000000002, e'B\t2', 'Aachen' COLLATE de, 'parked', NULL, ARRAY[], '\x01', NULL, NULL);

INSERT INTO depot."Trip" (ticket, van_id, km, took) VALUES
	(1, 700000000000000001, (-1.5), '01:30:00'),
	(2, 700000000000000001, 2.0:::FLOAT8 * 2.0, NULL);

INSERT INTO note (body) VALUES
	(e'two\nlines');

ALTER TABLE depot."Trip" ADD CONSTRAINT fk_van FOREIGN KEY (van_id) REFERENCES public.van(id) ON DELETE CASCADE;
ALTER TABLE depot."Trip" VALIDATE CONSTRAINT fk_van;
