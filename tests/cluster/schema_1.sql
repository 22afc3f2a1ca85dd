-- A pg_dump of a cluster with schema version 1 and two shards. The swarm 'kept' exists, 'removed'
-- was deleted, and 'default' was only read.
SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE SCHEMA waggle;
CREATE FUNCTION waggle.place(wanted text, max_rows bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$ BEGIN
    UPDATE waggle.cluster SET version = version;
    IF NOT EXISTS (SELECT FROM waggle.placement WHERE swarm = wanted) AND
       (SELECT count(*) FROM waggle.placement) < max_rows THEN
      INSERT INTO waggle.placement
        SELECT wanted, s.id FROM waggle.shard s LEFT JOIN waggle.placement p ON p.shard = s.id
        GROUP BY s.id ORDER BY count(p.swarm), s.id LIMIT 1
        ON CONFLICT DO NOTHING;
    END IF;
    RETURN coalesce((SELECT shard FROM waggle.placement WHERE swarm = wanted), 0);
  END $$;
CREATE FUNCTION waggle.require_durability() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
    IF current_setting('waggle.single_database', true) = 'false' AND
       (current_setting('fsync') = 'off' OR current_setting('synchronous_standby_names') = '') THEN
      RAISE 'commits are no longer durable; set synchronous_standby_names and fsync = on';
    END IF;
    RETURN NULL;
  END $$;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE waggle.checkpoint (
    shard bigint NOT NULL,
    id bigint NOT NULL,
    part bigint NOT NULL,
    body bytea NOT NULL
);
ALTER TABLE ONLY waggle.checkpoint ALTER COLUMN body SET STORAGE EXTERNAL;
CREATE SEQUENCE waggle.checkpoint_id
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE TABLE waggle.cluster (
    only_row boolean DEFAULT true NOT NULL,
    id text DEFAULT gen_random_uuid() NOT NULL,
    version bigint NOT NULL,
    key_fingerprint bytea NOT NULL,
    CONSTRAINT cluster_only_row_check CHECK (only_row)
);
CREATE TABLE waggle.log (
    shard bigint NOT NULL,
    seq bigint NOT NULL,
    term bigint NOT NULL,
    body bytea NOT NULL
)
WITH (toast_tuple_target='8160', vacuum_truncate='false');
ALTER TABLE ONLY waggle.log ALTER COLUMN body SET STORAGE EXTERNAL;
CREATE TABLE waggle.node (
    name text NOT NULL,
    address text NOT NULL,
    expires timestamp with time zone NOT NULL,
    draining boolean DEFAULT false NOT NULL,
    replicas jsonb NOT NULL
)
WITH (fillfactor='10');
CREATE TABLE waggle.placement (
    swarm text NOT NULL,
    shard bigint NOT NULL
);
CREATE TABLE waggle.shard (
    id bigint NOT NULL,
    term bigint DEFAULT 0 NOT NULL,
    owner bigint DEFAULT 0 NOT NULL,
    node text DEFAULT ''::text NOT NULL,
    address text DEFAULT ''::text NOT NULL,
    beat bigint DEFAULT 0 NOT NULL,
    lease_ms bigint DEFAULT 0 NOT NULL,
    renewed timestamp with time zone DEFAULT now() NOT NULL,
    seq bigint DEFAULT 0 NOT NULL,
    hash bytea DEFAULT '\x'::bytea NOT NULL,
    confirmed bigint DEFAULT 0 NOT NULL,
    generation bigint DEFAULT 0 NOT NULL,
    loss text DEFAULT ''::text NOT NULL,
    floor bigint DEFAULT 0 NOT NULL,
    checkpoint bigint DEFAULT 0 NOT NULL,
    checkpoint_seq bigint DEFAULT 0 NOT NULL,
    checkpoint_offset bigint DEFAULT 0 NOT NULL,
    checkpoint_size bigint DEFAULT 0 NOT NULL
)
WITH (fillfactor='10');
INSERT INTO waggle.cluster VALUES (true, '9d2be48a-d0b3-480e-b829-8df5464cde51', 1, '\x');
INSERT INTO waggle.log VALUES (0, 1, 1, '\x010301004500000100046d6574610573746f7265300000000005000000000000000100010001000300000000000000000002000000cb560f0fe4fbdf00000010270000000065a5a0113697b1273a2445bde5a6fd91');
INSERT INTO waggle.log VALUES (0, 2, 1, '\x01030200d905001065a5a0113697b1273a2445bde5a6fd910600046d6574610573746f7265300000000005000000000000000100010001000300000000000000000002000000cb560f0fe4fbdf0000006e2297afa20100086f7574636f6d65733e046b657074287e636c69656e742d33646538623332666435353930386362616137353864303032653064306265631062c2c9908669ef000000000000000103ff030100077772697465727336046b657074287e636c69656e742d33646538623332666435353930386362616137353864303032653064306265631062c2c9908669ef88010000000010000000000000000100010001000500000000000000000004000200ef698690c9c2621001000000000000000100000000000000a01b96afa2010000050000002a000000050000004a0100006b657074000000007e636c69656e742d3364653862333266643535393038636261613735386430303265306430626563000000000000000000046d6574610a737761726d2f6b65707488010000000010000000000000000100010001000400000000000000000009000300010000000000000000000000000000000000000000000000000000000000000047452bb2897d1028458d066cc887e503010000000000000000000000000000000000000000000000090000002a000000000000000000000000000000000000006b6570740000000000076368616e67657305046b657074040000000000076368616e67657315046b6570740000000000000001000000000000008989010100beedb7f9d568010003707574077e636c69656e7403616461066c6170746f70036b6579005a0101beedb7f9d568765ef6d97af32b0c337ee3f69afb1d140000005efb96afa201287e636c69656e742d3364653862333266643535393038636261613735386430303265306430626563ef698690c9c26210010101046b6570748387bc6a549b7e5a4488981f8bf2655e6edbb8e87391a418');
INSERT INTO waggle.log VALUES (0, 3, 1, '\x010303008c0700104488981f8bf2655e6edbb8e87391a4180100046d6574610a737761726d2f6b65707498010000000012000000000000000100010001000400000000000000000009000300010000000000000000000000000000000000000000000000000000000000000047452bb2897d1028458d066cc887e503010000000000000000000000000000000000000000000000090000002a000000000000000000000005000000520000006b657074000000007463703a333330363900000000000000a406bf79322e683c0137ef7ca112a968');
INSERT INTO waggle.log VALUES (1, 1, 1, '\x010301004500000100046d6574610573746f7265300000000005000000000000000100010001000300000000000000000002000000930d38055053ab000000102700000000ca7130071cc5eddca53c6ceb79dbc0b8');
INSERT INTO waggle.log VALUES (1, 2, 1, '\x01030200eb050010ca7130071cc5eddca53c6ceb79dbc0b80600046d6574610573746f7265300000000005000000000000000100010001000300000000000000000002000000930d38055053ab000000552397afa20100086f7574636f6d6573410772656d6f766564287e636c69656e742d65626333396539623166643734366366626164316262626233646631336633620f3eae8677026ea5000000000000000103ff0301000777726974657273390772656d6f766564287e636c69656e742d65626333396539623166643734366366626164316262626233646631336633620f3eae8677026ea588010000000010000000000000000100010001000500000000000000000004000200a56e027786ae3e0f01000000000000000100000000000000a01b96afa20100000500000042000000050000004a01000072656d6f766564007e636c69656e742d6562633339653962316664373436636662616431626262623364663133663362000000000000000000046d6574610d737761726d2f72656d6f76656488010000000010000000000000000100010001000400000000000000000009000300010000000000000000000000000000000000000000000000000000000000000049c28a6dafd578efe19ae137298a8c4f01000000000000000000000000000000000000000000000009000000420000000000000000000000000000000000000072656d6f7665640000076368616e676573080772656d6f766564040000000000076368616e676573180772656d6f7665640000000000000001000000000000008c8c0101008af1b7f9d568010003707574077e636c69656e7403616461066c6170746f70036b6579005d01018af1b7f9d568f013c12334cb6bed30201af0429ff70b00000045fc96afa201287e636c69656e742d6562633339653962316664373436636662616431626262623364663133663362a56e027786ae3e0f0101010772656d6f766564d5228db6eab01ba955c69081c277855454b76d0baee1e615');
INSERT INTO waggle.log VALUES (1, 3, 1, '\x01030300a107001055c69081c277855454b76d0baee1e6150100046d6574610d737761726d2f72656d6f76656498010000000012000000000000000100010001000400000000000000000009000300010000000000000000000000000000000000000000000000000000000000000049c28a6dafd578efe19ae137298a8c4f01000000000000000000000000000000000000000000000009000000420000000000000000000000050000005200000072656d6f766564007463703a343034383700000000000000488b970437ab75539259b8f73caa2cfe');
INSERT INTO waggle.log VALUES (1, 4, 1, '\x01030400fd110010488b970437ab75539259b8f73caa2cfe0400046d6574610d737761726d2f72656d6f7665648801000000001000000000000000010001000100040000000000000000000900030002000000000000000200000000000000000000000000000000000000000000000000000000000000000000000000000003000000000000000000000000000000000000000000000009000000420000000000000000000000000000000000000072656d6f7665640002087265636569707473080772656d6f76656497080772656d6f766564ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00076368616e676573180772656d6f766564000000000000000200000000000000f165018c01daf2b7f9d568010205636c6561720c7e636f6f7264696e61746f720000036b657901370002daf2b7f9d568000000000000000000000000000000000000000000000000000c7e636f6f7264696e61746f72c7d0f1add40f450900d7fb11ff868c560700076368616e676573080772656d6f76656405000002f10151915513ce6f8aae77e88f664be2f962');
INSERT INTO waggle.placement VALUES ('kept', 0);
INSERT INTO waggle.placement VALUES ('removed', 1);
INSERT INTO waggle.placement VALUES ('default', 0);
INSERT INTO waggle.shard VALUES (1, 1, 0, '', '', 10, 20000, '2026-12-25 23:43:57.614994+00', 4, '\x51915513ce6f8aae77e88f664be2f962', 3, 0, '', 0, 0, 0, 0, 0);
INSERT INTO waggle.shard VALUES (0, 1, 0, '', '', 9, 20000, '2026-12-25 23:43:57.550974+00', 3, '\xa406bf79322e683c0137ef7ca112a968', 3, 0, '', 0, 0, 0, 0, 0);
SELECT pg_catalog.setval('waggle.checkpoint_id', 1, false);
ALTER TABLE ONLY waggle.checkpoint
    ADD CONSTRAINT checkpoint_pkey PRIMARY KEY (shard, id, part);
ALTER TABLE ONLY waggle.cluster
    ADD CONSTRAINT cluster_pkey PRIMARY KEY (only_row);
ALTER TABLE ONLY waggle.log
    ADD CONSTRAINT log_pkey PRIMARY KEY (shard, seq);
ALTER TABLE ONLY waggle.node
    ADD CONSTRAINT node_pkey PRIMARY KEY (name);
ALTER TABLE ONLY waggle.placement
    ADD CONSTRAINT placement_pkey PRIMARY KEY (swarm);
ALTER TABLE ONLY waggle.shard
    ADD CONSTRAINT shard_pkey PRIMARY KEY (id);
CREATE TRIGGER durable BEFORE UPDATE ON waggle.cluster FOR EACH STATEMENT EXECUTE FUNCTION waggle.require_durability();
CREATE TRIGGER durable BEFORE INSERT ON waggle.node FOR EACH STATEMENT EXECUTE FUNCTION waggle.require_durability();
CREATE TRIGGER durable BEFORE UPDATE ON waggle.shard FOR EACH STATEMENT EXECUTE FUNCTION waggle.require_durability();
