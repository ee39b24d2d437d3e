#!/usr/bin/env bash
# Assembles the root folder of the image from the Debian system that it runs on, which has the packages of packages.txt.
# The Dockerfile copies that folder into an empty image; tests/containers runs it without an engine.
#
#   deploy/image/assemble.sh OTTLA_BINARY NEW_FOLDER
set -euo pipefail
[ $# -eq 2 ] || { echo "Usage: $0 OTTLA_BINARY NEW_FOLDER" >&2; exit 2; }
here=$(cd "$(dirname "$0")" && pwd)
project=$here/../..
binary=$(realpath -e "$1")
umask 022

# GNU's sed and grep, as scripts use their options. BusyBox's nc lacks -z. Its timeout leaves an orphan behind, which a
# broker with process id 1 never collects.
programs=(/bin/bash /bin/busybox /bin/grep /bin/sed /bin/nc.openbsd /usr/bin/timeout /usr/bin/printenv)
certificates=/etc/ssl/certs/ca-certificates.crt
for file in "${programs[@]}" "$certificates"; do
  [ -e "$file" ] || { echo "Error: $file is missing: apt-get install $(xargs <"$here/packages.txt")" >&2; exit 1; }
done
mkdir "$2"
cd "$2"

# link TARGET PATH...
link() {
  local path
  for path in "${@:2}"; do
    [ -d "$(dirname "$path")" ] || mkdir -p "$(dirname "$path")"
    ln -s "$1" "$path"
  done
}

# The system: programs, the libraries that they load, and a link for each of BusyBox's other commands.
mkdir -p usr/{bin,sbin,lib,lib64} dev proc sys root run
for folder in bin sbin lib lib64; do link "usr/$folder" "$folder"; done
link ../run var/run
install "${programs[@]}" usr/bin
install -D "$binary" usr/local/bin/ottla
# ldd complains of a static binary.
mapfile -t libraries < <(ldd "$binary" "${programs[@]}" 2>/dev/null | sed -nE 's#^\s.*(=> |\s|^)(/\S+) \(0x.*#\2#p; s#^\s(/\S+) \(0x.*#\1#p' | sort -u)
for library in "${libraries[@]}"; do
  case $library in
    /lib* | /usr/lib*) install -D "$library" "./$library" ;;
    # Such as a newer GCC's. The image has no cache that would lead the loader there.
    *) install "$library" usr/lib ;;
  esac
done
install -D -m 644 "$certificates" "./$certificates"
# As in Confluent's image: health checks that run in sh use /dev/tcp.
link bash usr/bin/sh
link nc.openbsd usr/bin/nc usr/bin/netcat
for name in $(/bin/busybox --list); do
  # The entry point would take these two for foreign commands, but they are Ottla's.
  [[ $name == watch || $name == groups || -e usr/bin/$name ]] || ln -s busybox "usr/bin/$name"
done

# Whose files those are: their licences, and their versions where scanners for known flaws look.
taken=("${programs[@]}" "${libraries[@]}")
# Debian's lists name some files with /usr before them, and some without.
packages=$({ dpkg-query --search "${taken[@]#/usr}" "${taken[@]/#//usr}" "${taken[@]}" 2>/dev/null || true; } |
  sed '/^diversion /d; s/: .*//' | sort -u)
mkdir -p var/lib/dpkg/status.d
for package in $packages ca-certificates; do
  name=${package%:*}
  dpkg-query --status "$package" >"var/lib/dpkg/status.d/$name"
  [ ! -e "/usr/share/doc/$name/copyright" ] || install -D -m 644 "/usr/share/doc/$name/copyright" "usr/share/doc/$name/copyright"
done
cp -rL /usr/share/common-licenses usr/share
install -m 644 /etc/os-release /etc/debian_version etc
install -D -m 644 "$project/LICENSE" usr/share/doc/ottla/copyright

# Ottla's own files. The entry point tells by the second copy of the settings whether the first was replaced.
cp -r "$here/files/." .
install -D -m 644 "$project/cluster-configs/compose.properties" etc/ottla/server.properties
install -D -m 644 "$project/cluster-configs/compose.properties" usr/share/ottla/server.properties

# The tools, under the names of Apache's, Bitnami's and Confluent's images.
for path in "$project"/scripts/kafka/kafka-*.sh usr/libexec/ottla/*; do
  name=${path##*/}
  name=${name%.sh}
  [[ $name != kafka-tool && ! -L usr/bin/$name ]] || continue
  script=usr/libexec/ottla/$name
  [ -e "$script" ] || script=usr/libexec/ottla/kafka-tool
  link "/$script" "usr/bin/$name" "opt/kafka/bin/$name.sh"
done
link /opt/kafka/bin opt/bitnami/kafka/bin
link cub usr/bin/ub usr/bin/dub
# Apache's image works in the root folder, and health checks say ./opt/kafka/bin.
link /opt home/appuser/opt

# The start scripts. Steps that have nothing to do here are there for those who call them, or append to them.
link /usr/local/bin/docker-entrypoint.sh __cacert_entrypoint.sh entrypoint.sh opt/bitnami/scripts/kafka/entrypoint.sh
link /opt/bitnami/scripts/kafka/run.sh run.sh usr/bin/start-kafka.sh
link run etc/kafka/docker/launch
link /etc/confluent/docker/bash-config etc/kafka/docker/bash-config
for step in etc/confluent/docker/ensure etc/kafka/docker/{configure,configureDefaults} opt/bitnami/scripts/kafka/setup.sh; do
  cp etc/confluent/docker/configure "$step"
done
settings=(etc/kafka/{kafka,server,kraft/server,zookeeper}.properties opt/kafka/config/{server,kraft/server,zookeeper}.properties)
for file in "${settings[@]}"; do
  mkdir -p "$(dirname "$file")"
  echo "# Start scripts name this file. The environment's settings win over those that are added here." >"$file"
done

# Any user may run the image, so what one must write is open to all. A new volume takes the mode of the folder that it covers.
data=(var/lib/ottla var/lib/kafka{,/data} bitnami{,/kafka,/kafka/data} kafka tmp/{kraft-combined-logs,kafka-logs})
# No sticky bit on these: `sed -i` replaces a file that is root's.
edited=(home/appuser etc/confluent/docker etc/kafka{,/kraft,/secrets} opt/kafka/{config,config/kraft,logs}
  opt/bitnami/kafka/config{,/certs} mnt/shared/config var/log/kafka)
mkdir -p "${data[@]}" "${edited[@]}" var/tmp
# Whatever umask the project was checked out with.
chmod -R u+w,go=u-w .
chmod 777 "${data[@]}" "${edited[@]}" etc/confluent/docker/{configure,ensure}
chmod 666 "${settings[@]}"
chmod 1777 tmp var/tmp opt/kafka
