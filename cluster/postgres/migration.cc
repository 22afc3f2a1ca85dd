#include "cluster/postgres/migration.h"

#include <iterator>

#include <fmt/format.h>

namespace waggle::cluster {
namespace {

// A placement is in one of four states:
//
//   reserved  A client has named the swarm. The row sends other clients to the same shard, in case
//             one of them creates it, and expires when it is no longer looked up.
//   pinned    A schedule names the swarm, so the shard that runs the schedule must get it.
//   live      The swarm exists. Only the shard's owner and an import set this, and a move changes
//             its shard.
//   deleted   If the swarm is created again, it returns to the shard that knows its last revision
//             and fencing token.
//
// An import may take over a name in any state but live.
constexpr std::string_view kMigrateToVersion2 = R"sql(
  -- Version 1 did not record its nodes' security, so it is unknown (-1) if there were any.
  ALTER TABLE waggle.cluster ADD security int8 NOT NULL DEFAULT -1;
  UPDATE waggle.cluster
    SET security = CASE WHEN EXISTS (SELECT FROM waggle.shard) THEN -1 ELSE 0 END;
  -- The latest move (see MoveRow), and the generation at which a new shard starts.
  ALTER TABLE waggle.cluster
    ADD move_id int8 NOT NULL DEFAULT 0,
    ADD move_swarm text NOT NULL DEFAULT '',
    ADD move_source int8 NOT NULL DEFAULT 0,
    ADD move_target int8 NOT NULL DEFAULT 0,
    ADD move_state text NOT NULL DEFAULT 'done',
    ADD move_term int8 NOT NULL DEFAULT 0,
    ADD move_seq int8 NOT NULL DEFAULT 0,
    ADD move_problem text NOT NULL DEFAULT '',
    ADD first_generation int8 NOT NULL DEFAULT 0;
  ALTER TABLE waggle.node ADD security int8, ADD key text, ADD single_database boolean;
  ALTER TABLE waggle.placement
    ADD state text NOT NULL DEFAULT 'live',
    ADD assigned int8 NOT NULL DEFAULT 0,
    ADD used timestamptz NOT NULL DEFAULT now();
  ALTER TABLE waggle.placement
    ALTER assigned SET DEFAULT (extract(epoch FROM clock_timestamp()) * 1000000)::int8;
  CREATE INDEX ON waggle.placement (state, shard);

  -- A new name goes to the shard with the fewest live swarms. Names that may be about to be created
  -- count a little, so that swarms which start together are spread too.
  CREATE FUNCTION waggle.locate(wanted text, new_state text) RETURNS waggle.placement
  LANGUAGE plpgsql AS $$ DECLARE result waggle.placement; BEGIN
    SELECT * INTO result FROM waggle.placement WHERE swarm = wanted;
    IF FOUND AND result.state <> 'reserved' THEN
      RETURN result;
    END IF;
    IF new_state = 'reserved' THEN
      SET LOCAL synchronous_commit = off;
    END IF;
    PERFORM pg_advisory_xact_lock(hashtext('waggle placement'));
    DELETE FROM waggle.placement WHERE state = 'reserved' AND used < now() - interval '10 s';
    INSERT INTO waggle.placement AS old (swarm, shard, state)
      SELECT wanted, s.id, new_state FROM waggle.shard s
      LEFT JOIN waggle.placement p ON p.shard = s.id AND p.state IN ('live', 'pinned', 'reserved')
        AND (p.state <> 'reserved' OR p.assigned > (extract(epoch FROM now()) - 1) * 1000000)
      GROUP BY s.id
      ORDER BY 7 * count(*) FILTER (WHERE p.state = 'live') + count(p.swarm),
        count(*) FILTER (WHERE p.state = 'live'), s.id
      LIMIT 1
      ON CONFLICT (swarm) DO UPDATE
      SET used = now(), state = CASE old.state WHEN 'reserved' THEN new_state ELSE old.state END
      RETURNING * INTO result;
    RETURN result;
  END $$;

  -- Makes `names` the shard's live swarms, and returns how many of them belong to other shards.
  -- Returns no row if the fence or the log has moved on, so that a late call changes nothing.
  CREATE FUNCTION waggle.record_swarms(this_shard int8, this_term int8, this_owner int8,
                                       this_seq int8, names jsonb) RETURNS SETOF int8
  LANGUAGE plpgsql AS $$ BEGIN
    PERFORM pg_advisory_xact_lock(hashtext('waggle placement'));
    UPDATE waggle.shard SET beat = beat + 1, renewed = now()
      WHERE id = this_shard AND term = this_term AND owner = this_owner AND seq = this_seq;
    IF NOT FOUND THEN
      RETURN;
    END IF;
    UPDATE waggle.placement SET state = 'deleted'
      WHERE state = 'live' AND shard = this_shard AND NOT names ? swarm;
    INSERT INTO waggle.placement AS old (swarm, shard)
      SELECT jsonb_array_elements_text(names), this_shard
      ON CONFLICT (swarm) DO UPDATE
      SET state = 'live', shard = this_shard,
          assigned = CASE old.shard WHEN this_shard THEN old.assigned ELSE excluded.assigned END
      WHERE old.state = 'reserved' OR (old.state <> 'live' AND old.shard = this_shard);
    RETURN QUERY SELECT count(*) FROM jsonb_array_elements_text(names) name
      JOIN waggle.placement ON swarm = name WHERE shard <> this_shard;
  END $$;

  -- Fails if one of `names` is live. Of `deleted`, it takes those that the cluster has not used.
  CREATE FUNCTION waggle.import_swarms(new_shard int8, names jsonb, deleted jsonb) RETURNS void
  LANGUAGE plpgsql AS $$ BEGIN
    PERFORM pg_advisory_xact_lock(hashtext('waggle placement'));
    DELETE FROM waggle.placement
      WHERE swarm IN (SELECT jsonb_array_elements_text(names)) AND state <> 'live';
    INSERT INTO waggle.placement (swarm, shard) SELECT jsonb_array_elements_text(names), new_shard;
    INSERT INTO waggle.placement AS old (swarm, shard, state)
      SELECT jsonb_array_elements_text(deleted), new_shard, 'deleted'
      ON CONFLICT (swarm) DO UPDATE
      SET shard = new_shard, state = 'deleted', assigned = excluded.assigned
      WHERE old.state = 'reserved';
  END $$;

  -- The next three lock the cluster's row, then the placements, then shards.

  -- Returns no row if the fence has moved on.
  CREATE FUNCTION waggle.pause_move(this_move int8, this_shard int8, this_term int8,
                                    this_owner int8, this_seq int8) RETURNS SETOF boolean
  LANGUAGE plpgsql AS $$ BEGIN
    UPDATE waggle.cluster SET version = version;
    UPDATE waggle.shard SET confirmed = this_seq, beat = beat + 1, renewed = now()
      WHERE id = this_shard AND term = this_term AND owner = this_owner AND seq = this_seq;
    IF NOT FOUND THEN
      RETURN;
    END IF;
    UPDATE waggle.cluster SET move_state = 'paused', move_term = this_term, move_seq = this_seq
      WHERE move_id = this_move AND move_state = 'ready';
    PERFORM pg_notify('waggle', '');
    RETURN NEXT true;
  END $$;

  -- Returns '' if the move is done, the reason if it has failed, and no row if the fence of the
  -- target has moved on.
  CREATE FUNCTION waggle.finish_move(
      this_move int8, this_shard int8, this_term int8, this_owner int8,
      target_seq int8, target_hash bytea, target_body bytea,
      copied_hash bytea, copied_generation int8, source_hash bytea, source_body bytea,
      max_swarms int8) RETURNS SETOF text
  LANGUAGE plpgsql AS $$
  DECLARE latest waggle.cluster; origin waggle.shard; target waggle.shard; problem text; BEGIN
    UPDATE waggle.cluster SET version = version RETURNING * INTO latest;
    PERFORM pg_advisory_xact_lock(hashtext('waggle placement'));
    UPDATE waggle.shard SET beat = beat + 1, renewed = now()
      WHERE id = this_shard AND term = this_term AND owner = this_owner
        AND (seq = target_seq - 1 OR seq = target_seq AND hash = target_hash)
      RETURNING * INTO target;
    IF NOT FOUND THEN
      RETURN;
    ELSIF target.seq = target_seq THEN
      RETURN NEXT '';
      RETURN;
    ELSIF latest.move_id <> this_move OR latest.move_state <> 'paused' THEN
      RETURN NEXT 'the move has ended';
      RETURN;
    END IF;
    PERFORM pg_notify('waggle', '');
    SELECT * INTO origin FROM waggle.shard WHERE id = latest.move_source FOR UPDATE;
    problem := CASE
      WHEN (origin.term, origin.seq, origin.hash, origin.generation, origin.loss) IS DISTINCT FROM
           (latest.move_term, latest.move_seq, copied_hash, copied_generation, '')
        THEN 'the source shard changed owners'
      WHEN NOT EXISTS (SELECT FROM waggle.placement
                       WHERE swarm = latest.move_swarm AND shard = origin.id AND state = 'live')
        THEN 'the swarm was deleted'
      WHEN (SELECT count(*) FROM waggle.placement WHERE state = 'live' AND shard = this_shard)
           >= max_swarms
        THEN 'the target shard is full'
      ELSE '' END;
    UPDATE waggle.cluster
      SET move_state = CASE problem WHEN '' THEN 'done' ELSE 'failed' END, move_problem = problem;
    IF problem = '' THEN
      INSERT INTO waggle.log VALUES (this_shard, target_seq, this_term, target_body),
                                    (origin.id, origin.seq + 1, origin.term, source_body);
      UPDATE waggle.shard SET seq = target_seq, hash = target_hash, address = ''
        WHERE id = this_shard;
      UPDATE waggle.shard SET seq = seq + 1, hash = source_hash, address = '' WHERE id = origin.id;
      -- Clients follow only a rising sum of this and the shard's term. The margin covers the terms
      -- of the source that a node may announce before it has seen the move.
      UPDATE waggle.placement
        SET shard = this_shard,
            assigned = greatest((extract(epoch FROM clock_timestamp()) * 1000000)::int8,
                                assigned + origin.term + 1000)
        WHERE swarm = latest.move_swarm;
    END IF;
    RETURN NEXT problem;
  END $$;

  -- A later shard of the same number starts at a higher generation, and above that of an import, so
  -- that a node which kept its copy does not take the new log for one that lost writes.
  CREATE FUNCTION waggle.remove_shard(this_shard int8, forget_names boolean) RETURNS boolean
  LANGUAGE plpgsql AS $$ DECLARE latest waggle.cluster; last_generation int8; BEGIN
    UPDATE waggle.cluster SET version = version RETURNING * INTO latest;
    PERFORM pg_advisory_xact_lock(hashtext('waggle placement'));
    IF this_shard = 0 OR this_shard <> (SELECT max(id) FROM waggle.shard) OR
       latest.move_state NOT IN ('done', 'failed') OR
       EXISTS (SELECT FROM waggle.placement WHERE shard = this_shard
               AND (state = 'live' OR state <> 'reserved' AND NOT forget_names)) THEN
      RETURN false;
    END IF;
    DELETE FROM waggle.shard WHERE id = this_shard RETURNING generation INTO last_generation;
    DELETE FROM waggle.placement WHERE shard = this_shard;
    DELETE FROM waggle.log WHERE shard = this_shard;
    DELETE FROM waggle.checkpoint WHERE shard = this_shard;
    UPDATE waggle.cluster SET first_generation = greatest(first_generation, last_generation + 1, 2);
    PERFORM pg_notify('waggle', '');
    RETURN true;
  END $$;
  CREATE FUNCTION waggle.admit_shard() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    PERFORM pg_advisory_xact_lock(hashtext('waggle placement'));
    IF NEW.id > (SELECT count(*) FROM waggle.shard) THEN
      RAISE 'a shard was removed meanwhile; try again';
    END IF;
    NEW.generation := greatest(NEW.generation, (SELECT first_generation FROM waggle.cluster));
    RETURN NEW;
  END $$;
  CREATE TRIGGER admit BEFORE INSERT ON waggle.shard
    FOR EACH ROW EXECUTE FUNCTION waggle.admit_shard();
)sql";

constexpr std::string_view kMigrateToVersion3 = R"sql(
  DROP FUNCTION IF EXISTS waggle.place;
  -- The part of a node's report that all nodes must share; see NodeVersion.
  ALTER TABLE waggle.cluster ADD node_version jsonb NOT NULL DEFAULT '[]';

  -- A node whose report has expired may only be paused. A new term ends its ownership, and the
  -- triggers keep it from returning.
  CREATE FUNCTION waggle.require_version(protocol int8, format int8) RETURNS void
  LANGUAGE plpgsql AS $$
  DECLARE wanted jsonb; stored jsonb; BEGIN
    wanted := jsonb_build_array(jsonb_build_object('protocol', protocol, 'format', format));
    PERFORM pg_advisory_xact_lock(hashtext('waggle schema'));
    SELECT node_version INTO stored FROM waggle.cluster;
    IF stored = wanted THEN
      RETURN;
    ELSIF (stored #>> '{0,format}')::int8 > format THEN
      RAISE 'it has store format %, but this version supports format %; upgrade this node',
        stored #>> '{0,format}', format;
    END IF;
    LOCK TABLE waggle.node IN EXCLUSIVE MODE;
    IF EXISTS (SELECT FROM waggle.node WHERE expires > now() AND NOT replicas @> wanted) THEN
      RAISE 'nodes of another version are running; stop them first';
    END IF;
    UPDATE waggle.cluster SET node_version = wanted;
    UPDATE waggle.shard SET term = term + 1, address = '' WHERE owner <> 0;
  END $$;
  CREATE FUNCTION waggle.check_version() RETURNS trigger LANGUAGE plpgsql AS $$
  DECLARE report jsonb; BEGIN
    IF TG_TABLE_NAME = 'node' THEN
      report := NEW.replicas;
    ELSE
      SELECT replicas INTO report FROM waggle.node WHERE name = NEW.node;
    END IF;
    IF NOT report @> (SELECT node_version FROM waggle.cluster) THEN
      RAISE 'the cluster has changed to another version of Waggle; restart this node with it';
    END IF;
    RETURN NEW;
  END $$;
  CREATE TRIGGER version BEFORE INSERT ON waggle.node
    FOR EACH ROW EXECUTE FUNCTION waggle.check_version();
  CREATE TRIGGER version BEFORE UPDATE OF owner ON waggle.shard
    FOR EACH ROW WHEN (NEW.owner <> 0) EXECUTE FUNCTION waggle.check_version();
)sql";

constexpr std::string_view kMigrateToVersion4 = R"sql(
  -- The settings in force, and the names of the nodes that have had each; see cluster/security.h.
  CREATE TABLE waggle.guard (setting text PRIMARY KEY, digest text NOT NULL, holders text[] NOT NULL);

  CREATE FUNCTION waggle.check_guards() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF EXISTS (SELECT FROM waggle.node, waggle.guard WHERE name = NEW.node AND NOT replicas @>
               jsonb_build_array(jsonb_build_object('setting', setting, 'digest', digest))) THEN
      RAISE 'this node lacks settings that are in force';
    END IF;
    RETURN NEW;
  END $$;
  CREATE TRIGGER guards BEFORE UPDATE OF owner ON waggle.shard
    FOR EACH ROW WHEN (NEW.owner <> 0) EXECUTE FUNCTION waggle.check_guards();
)sql";

constexpr std::string_view kSchemaMigrations[] = {kMigrateToVersion2, kMigrateToVersion3,
                                                  kMigrateToVersion4};
static_assert(std::ssize(kSchemaMigrations) + 1 == kSchemaVersion);

constexpr std::string_view kRunMigration = R"sql(
DO $migration$ BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('waggle schema'));
  IF (SELECT version FROM waggle.cluster) <> {} THEN
    RETURN;
  END IF;
  LOCK TABLE waggle.node IN EXCLUSIVE MODE;
  IF EXISTS (SELECT FROM waggle.node WHERE expires > now()) THEN
    RAISE 'its schema cannot be migrated while nodes are running; stop them first';
  END IF;
  {}
  UPDATE waggle.cluster SET version = version + 1;
END $migration$)sql";

}  // namespace

Status migrate_schema(Connection& database) {
  Status done;
  for (std::int64_t from = 1; done && from < kSchemaVersion; ++from)
    done = database.execute(fmt::format(kRunMigration, from, kSchemaMigrations[from - 1]));
  return done;
}

}  // namespace waggle::cluster
