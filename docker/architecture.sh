# shellcheck shell=bash
# Tells what a binary needs, and lets the builds of the image and of the Debian package pack one for aarch64 on another architecture.

# The libraries for arm64 that Debian's cross compiler brings.
# shellcheck disable=SC2034 # The scripts that source this file read it.
arm64_system=/usr/aarch64-linux-gnu

# machine_of PROGRAM : the field e_machine of its ELF header.
machine_of() { od -An -tu2 -j18 -N2 "$1" | tr -d ' '; }

# glibc_of BINARY : the newest version of glibc that its symbols name.
glibc_of() { readelf --version-info --wide "$1" | grep -oP 'Name: GLIBC_\K[0-9.]+' | sort -V | tail -n 1; }

# needs_emulation BINARY : whether it is for aarch64, and this machine is not. Ends the script if the binary cannot run here.
needs_emulation() {
  local machine aarch64=183
  machine=$(machine_of "$1")
  [ "$machine" != "$(machine_of "$BASH")" ] || return 1
  [ "$machine" = "$aarch64" ] || { echo "$1 is no Linux binary for this machine or for aarch64" >&2; exit 1; }
  command -v qemu-aarch64 >/dev/null || { echo "install qemu-user first: the build runs programs for aarch64" >&2; exit 1; }
}

# unpack_arm64 FOLDER PACKAGE... : unpacks these packages for arm64, with their dependencies, from the machine's apt sources.
# It installs nothing, and leaves apt's own state alone.
unpack_arm64() {
  local folder=$1 state=$1/apt package
  local apt=(
    apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64
    -o Dir::State="$state" -o Dir::State::status=/dev/null -o Dir::Cache="$state" -o Debug::NoLocking=true
  )
  command -v apt-get >/dev/null || { echo "an image for arm64 is built on Debian, or on an ARM machine" >&2; exit 1; }
  mkdir -p "$state"/{lists,archives}/partial
  "${apt[@]}" update >&2
  "${apt[@]}" install --download-only --no-install-recommends "${@:2}" >&2
  for package in "$state"/archives/*.deb; do dpkg-deb --extract "$package" "$folder"; done
}
