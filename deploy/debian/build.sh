#!/usr/bin/env bash
# Builds packages for Debian and RHEL, and a list of the libraries in each (CycloneDX), from this checkout. Prints the SHA-256 of each
# file, as sha256sum does. It needs only Go. The same commit always gives the same bytes.
#
#   build.sh [ARCH...]     amd64 and arm64 by default
#
# These variables change the build:
#   VERSION      the version of the program (default: from deploy/version.sh)
#   BINARY       a program to pack instead of a new build
#   PACKAGERS    the kinds of packages: deb, rpm, and tar for an archive (default: "deb rpm")
#   COMPRESSION  that of the .deb (default: xz; none is the fastest)
#   DIST         the directory for the files (default: dist)
#   HOOK_CACHE   the directory of Go's build cache for libvirt's hook (default: the usual one). With an empty directory, nothing compiled
#                earlier is used for the hook, so that a test can check that two builds give the same bytes.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../.."
export CGO_ENABLED=0 GOFLAGS="-trimpath -buildvcs=false -gcflags=all=-dwarf=false" GOGC=400 LC_ALL=C TZ=UTC
if [ -z "${BINARY:-}" ]; then # an older standard library has known vulnerabilities, and a newer one gives other bytes
	GOTOOLCHAIN=$(sed -n 's/^toolchain //p' go.mod)
	export GOTOOLCHAIN
fi
tags=${TAGS:-}
version=${VERSION:-$(deploy/version.sh)}
SOURCE_DATE_EPOCH=$(deploy/version.sh time)
MTIME=$(date -d "@$SOURCE_DATE_EPOCH" +%Y-%m-%dT%H:%M:%SZ)
# The version of a package must begin with a digit.
case ${VERSION:-} in
v[0-9]*) PACKAGE_VERSION=${version#v} ;;
[0-9]*.*) PACKAGE_VERSION=$version ;;
*) PACKAGE_VERSION=$(deploy/version.sh package)${VERSION:+.$VERSION} ;;
esac
PACKAGE_VERSION=${PACKAGE_VERSION//-/+}
export SOURCE_DATE_EPOCH

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
dist=$(realpath -m "${DIST:-dist}")
mkdir -p "$dist"
(cd "$here/tools" && go build -o "$work/nfpm" github.com/goreleaser/nfpm/v2/cmd/nfpm && go build -o "$work/sbom" ./sbom)

build() { # ARCH FILE [PROGRAM]
	GOOS=linux GOARCH=$1 go build -tags "$tags" -ldflags "-s -w -buildid= -X main.version=$version" -o "$2" "./cmd/${3:-palisade}"
}
pack() { # PACKAGER FILE UNITS GROUP ZSH: UNITS is the directory of the units, GROUP the group of the config, ZSH the directory of zsh's completions
	sed -e "s|\${ARCH}|$ARCH|; s|\${PACKAGE_VERSION}|$PACKAGE_VERSION|; s|\${MTIME}|$MTIME|; s|\${ROOT}|$ROOT|; s|\${UNITS}|$3|; s|\${GROUP}|$4|; s|\${ZSH}|$5|; s|\${COMPRESSION}|${COMPRESSION:-xz}|" \
		"$here/nfpm.yaml" > "$work/nfpm.yaml"
	(cd "$here" && "$work/nfpm" package --config "$work/nfpm.yaml" --packager "$1" --target "$work/package.$1") > "$work/nfpm.log" 2>&1 || { cat "$work/nfpm.log" >&2; exit 1; }
	mv "$work/package.$1" "$dist/$2"
	files="$2 $files"
}
manual() { # DIRECTORY: copies the manual, the alert rules and the dashboard there. Links to other files then lead to the repository
	local source=https://github.com/palisade/palisade/blob/main
	cp -r docs "$1"
	install -D -t "$1/docs/examples" deploy/prometheus/palisade.rules.yml deploy/grafana/palisade.json -m 644
	sed -i "s|](\.\./|]($source/|g" "$1"/docs/*.md
	sed -i "s|](\.\./\.\./|]($source/|g" "$1"/docs/*/*.md
	chmod -R u=rwX,go=rX "$1/docs"
	find "$1/docs" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
}
archive() { # FILE: packs the program, an example config, the manual, the licences and the list of libraries into one folder
	local folder=$work/archive/palisade-$PACKAGE_VERSION
	rm -rf "$work/archive" && mkdir -p "$folder"
	cp -r "$ROOT"/{palisade,sbom.cdx.json,THIRD-PARTY-LICENSES,docs} "$here/palisade.toml" LICENSE "$folder"
	tar -C "$work/archive" --format=ustar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX -c "${folder##*/}" | gzip -9n > "$dist/$1"
	files="$1 $files"
}
rpm_arch() { case $1 in amd64) echo x86_64 ;; arm64) echo aarch64 ;; *) echo "$1" ;; esac; }
# The program itself prints its manual page and shell completions. So one build of it must run on this machine, whatever ARCH is.
host=${BINARY:-}
[ -n "$host" ] && "$host" man > /dev/null 2>&1 || { host=$work/host; build "$(go env GOHOSTARCH)" "$host"; }
for ARCH in "${@:-amd64 arm64}"; do
	for ARCH in $ARCH; do
		ROOT=$work/$ARCH
		mkdir "$ROOT"
		if [ -n "${BINARY:-}" ]; then cp "$BINARY" "$ROOT/palisade"; else build "$ARCH" "$ROOT/palisade"; fi
		GOCACHE=${HOOK_CACHE:-$(go env GOCACHE)} build "$ARCH" "$ROOT/libvirt-hook" libvirt-hook
		for shell in bash zsh fish; do "$host" completion "$shell" > "$ROOT/palisade.$shell"; done
		"$host" man | gzip -9n > "$ROOT/palisade.1.gz"
		"$work/sbom" "$ROOT/palisade" "$PACKAGE_VERSION" > "$ROOT/sbom.cdx.json"
		GOARCH=$ARCH "$here/licenses.sh" > "$ROOT/THIRD-PARTY-LICENSES"
		manual "$ROOT"
		name=palisade_${PACKAGE_VERSION}_$ARCH
		files=$name.cdx.json
		for packager in ${PACKAGERS:-deb rpm}; do
			case $packager in
			deb) pack deb "$name.deb" /lib/systemd/system root /usr/share/zsh/vendor-completions ;;
			rpm) pack rpm "palisade-$PACKAGE_VERSION-1.$(rpm_arch "$ARCH").rpm" /usr/lib/systemd/system palisade /usr/share/zsh/site-functions ;;
			tar) archive "palisade-$PACKAGE_VERSION-linux-$ARCH.tar.gz" ;;
			esac
		done
		cp "$ROOT/sbom.cdx.json" "$dist/$name.cdx.json"
		(cd "$dist" && sha256sum $files)
	done
done
