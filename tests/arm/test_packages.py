"""The Debian package and the files of the image, for arm64."""

import os
import re
import shutil
import subprocess

import pytest
from harness import ROOT
from machines import ARM_BINARY

EM_AARCH64 = 183


def run(*command, **variables):
    return subprocess.run(command, env=os.environ | variables, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def machines_in(root):
    """Returns the architectures of all programs and libraries."""
    contents = (file.read_bytes() for file in root.rglob("*") if file.is_file() and not file.is_symlink())
    return {int.from_bytes(content[18:20], "little") for content in contents if content.startswith(b"\x7fELF")}


def test_the_binary_is_aligned_for_pages_of_64_kib():
    alignments = re.findall(r"^ +LOAD .* (\w+)$", run("readelf", "--segments", "--wide", ARM_BINARY), re.MULTILINE)
    assert min(int(alignment, 16) for alignment in alignments) >= 64 << 10


def test_the_debian_package_is_for_arm64(tmp_path):
    package = run(ROOT / "docker/debian/build", tmp_path, WEIR_BINARY=ARM_BINARY, PACKAGE_COMPRESSION="none")
    assert package.endswith("_arm64.deb")
    assert run("dpkg-deb", "--field", package, "Architecture") == "arm64"
    depends = run("dpkg-deb", "--field", package, "Depends")
    assert {entry.split()[0] for entry in depends.split(",")} == {"adduser", "libc6", "libgcc-s1"}
    root = tmp_path / "root"
    run("dpkg-deb", "--extract", package, root)
    assert machines_in(root) == {EM_AARCH64}
    assert (root / "usr/share/man/man1/weir-serve.1.gz").exists()
    assert str(ARM_BINARY.parent) not in (root / "usr/share/bash-completion/completions/weir").read_text()


def test_the_image_has_all_that_its_programs_need(tmp_path):
    # A stand-in for Docker keeps the arguments and the files.
    docker = tmp_path / "docker"
    docker.write_text('#!/bin/bash\necho "$@"\ntar -xf "${!#}/rootfs.tar" -C "$IMAGE"\n')
    docker.chmod(0o755)
    root = tmp_path / "root"
    root.mkdir()
    arguments = run(ROOT / "docker/build", WEIR_BINARY=ARM_BINARY, IMAGE=root, PATH=f"{tmp_path}:{os.environ['PATH']}")
    assert "--platform linux/arm64" in arguments
    assert machines_in(root) == {EM_AARCH64}

    # With the emulator inside, the programs find no library of this machine.
    qemu = shutil.which("qemu-aarch64")
    needed = run("ldd", qemu)
    run("cp", "--parents", "--dereference", qemu, *re.findall(r"^\s*(/\S+)", needed, re.MULTILINE), root)
    # Without ld.so.cache, the loader looks only in the standard folders.
    libraries = root / "usr/lib/x86_64-linux-gnu"
    libraries.mkdir(parents=True)
    run("cp", "--dereference", *re.findall(r"=> (/\S+)", needed), libraries)
    inside = ("chroot", root, qemu)
    assert run(*inside, "/bin/sh", "-c", "echo $HOSTTYPE") == "aarch64"
    assert run(*inside, "/bin/uname", "-m") == "aarch64"
    assert run(*inside, "/bin/weir", "--version").startswith("weir ")


@pytest.mark.parametrize("script", ["docker/build", "docker/debian/build"])
def test_another_kind_of_file_is_rejected(script, capfd):
    with pytest.raises(subprocess.CalledProcessError):
        run(ROOT / script, WEIR_BINARY=ROOT / "README.md")
    assert "is no Linux binary for this machine or for aarch64" in capfd.readouterr().err
