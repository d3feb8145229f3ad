-- pgbench's script. Keys are reused, so that rows are deleted and come back.
\set account random(1, 2000)
\set closed random(1, 2000)
\set opened random(1, 2000)
\set delta random(-5000, 5000)
\set kept random(100, 140)
\set changed random(100, 140)
\set gone random(100, 200)
\set sample random(0, 5)
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :account;
DELETE FROM pgbench_accounts WHERE aid = :closed;
INSERT INTO pgbench_accounts VALUES (:opened, 1, :delta, 'new') ON CONFLICT DO NOTHING;
COMMIT;
INSERT INTO kinds SELECT :kept, 0, * FROM samples OFFSET :sample LIMIT 1 ON CONFLICT DO NOTHING;
UPDATE kinds SET revision = revision + 1 WHERE id = :changed;
DELETE FROM kinds WHERE id = :gone AND :sample > 0;
UPDATE kinds SET id = nextval('new_keys') WHERE id = :gone;
INSERT INTO carts VALUES ('zoë', :kept, 1) ON CONFLICT (owner, id) DO UPDATE SET items = carts.items + 1;
UPDATE carts SET id = nextval('new_keys') WHERE owner = 'zoë' AND id = :gone;
