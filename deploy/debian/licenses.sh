#!/usr/bin/env bash
# Prints the licences and NOTICE files of everything that is linked into the programs or bundled with them. GOARCH chooses the
# architecture. It fails if a module has no such file.
set -euo pipefail
cd "$(dirname "$0")/../.."
export LC_ALL=C GOOS=linux CGO_ENABLED=0

section() { printf '\n\n======== %s\n\n' "$1"; cat "$2"; } # TITLE FILE

cat << 'END'
Palisade includes the software below, unmodified, under these licences.

The source of each Go module, including those under the Mozilla Public License, is available at the address that is its name, and with
"go mod download NAME@VERSION".
END

of_go=$(go env GOROOT)/LICENSE
[ -e "$of_go" ] || of_go=$(go list -m -f '{{.Dir}}' golang.org/x/sys)/LICENSE # distributions move Go's file; this one has the same text
section "Go's standard library" "$of_go"

packages=$(go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}	{{.Dir}}	{{$.Dir}}{{end}}{{end}}' \
	./cmd/palisade ./cmd/libvirt-hook | sort)
declare -A printed
shopt -s nullglob nocaseglob
while IFS=$'\t' read -r module root dir; do
	found=
	while [ "${#dir}" -ge "${#root}" ]; do # a package that was copied from another project has a licence of its own
		for file in "$dir"/{*licen[cs]e,copying,copyright,notice,patents}*; do
			[[ -f $file && $file != *.go ]] || continue
			found=yes
			[ -n "${printed[$file]:-}" ] || section "$module: ${file#"$root"/}" "$file"
			printed[$file]=yes
		done
		dir=${dir%/*}
	done
	[ -n "$found" ] || { echo "licenses.sh: $module has no licence file" >&2; exit 1; }
done <<< "$packages"

section "The list of common passwords" httpapi/login/common.txt.license
cat web/licenses.txt
