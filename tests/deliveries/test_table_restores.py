"""Tables whose cluster gets a bucket, or is restored from a backup that is older than they are."""

import shutil
import time

from feeds import Feed
from harness import eventually, metric


def back_up(node, bucket, copy):
    """Kills the node once a backup has all that it knows, and copies the bucket."""
    now_s = time.time()
    eventually(lambda: metric(node, "backup_timestamp_seconds") > now_s + 1)
    node.kill()
    shutil.copytree(bucket, copy)


def restore(node):
    shutil.rmtree(node.folder / "data")
    node.launch("--restore")
    eventually(node.is_ready)


def test_a_table_stays_in_the_folder_of_a_node_that_gets_a_bucket(new_cluster, tmp_path):
    feed = Feed(new_cluster())
    feed.write()
    feed.create()
    feed.wait()
    node = feed.cluster.nodes[1]
    node.stop()
    node.settings["bucket.url"] = tmp_path / "bucket"
    node.settings["bucket.url"].mkdir()
    node.start()
    feed.write()
    feed.verify()


def test_a_restore_repeats_no_row_and_one_from_a_copy_leaves_the_original_alone(new_cluster, tmp_path):
    bucket, older, copy = (tmp_path / name for name in ("bucket", "older", "copy"))
    bucket.mkdir()
    feed = Feed(new_cluster(settings={"bucket.url": bucket, "bucket.upload.interval.ms": 1000}))
    node = feed.cluster.nodes[1]
    feed.cluster.weir("config", "set", "topic", feed.topic, "remote.storage.enable=true")
    feed.write()
    feed.create()
    feed.wait()
    feed.command("pause")
    feed.write()
    back_up(node, bucket, older)

    # The table gets rows and a new start of which the backup knows nothing.
    node.start()
    eventually(lambda: feed.command("resume"))
    feed.wait()
    feed.command("pause")
    feed.command("alter", "--from", "end")
    feed.command("resume")
    eventually(lambda: '"round":1' in feed.table().properties["weir.ledger"])
    node.kill()
    shutil.copytree(bucket / "tables", older / "tables", dirs_exist_ok=True)
    shutil.rmtree(bucket)
    older.rename(bucket)
    restore(node)
    feed.verify()
    eventually(lambda: feed.command("resume"))
    feed.write()
    feed.verify()

    back_up(node, bucket, copy)
    files, node.settings["bucket.url"] = set(bucket.rglob("*")), copy
    restore(node)
    eventually(lambda: feed.command("resume"))
    feed.shows("no longer this cluster's location")
    feed.command("delete", "--purge", "--yes")
    assert set(bucket.rglob("*")) == files
