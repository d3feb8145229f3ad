"""The instructions that compute CRC-32C, from qemu's log of the code that it runs."""

import re

import pytest
from machines import running
from workload import VALUE_BYTES, Topic


# Graviton 1 and 2, and a processor with SHA-3, for which the checksum has its own code.
@pytest.mark.parametrize("processor", ["cortex-a72", "neoverse-n1", "max,pauth=off,sve=off"])
def test_batches_are_checked_by_hardware(tmp_path, processor):
    log = tmp_path / "instructions"
    with running(tmp_path, "arm", {"QEMU_CPU": processor, "QEMU_LOG": "in_asm", "QEMU_LOG_FILENAME": str(log)}) as cluster:
        topic = Topic(cluster)
        for size in VALUE_BYTES:
            topic.write(sizes=[size])
        topic.check()
    # Each block begins with the name of its function.
    blocks = [block for block in log.read_text().split("IN: ") if re.match(r".*crc_fast", block)]
    log.unlink()
    instructions = set(re.findall(r"^0x\w+: +\w{8} +(\w+)", "".join(blocks), re.MULTILINE))
    assert {"crc32cx", "pmull"} <= instructions
    assert not [block for block in blocks if re.match(r".*software", block)]
