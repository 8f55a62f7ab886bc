// Command zip writes the bundles for billing systems into a folder, and prints their SHA-256 as sha256sum does.
//
//	zip FOLDER VERSION
package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/palisade/palisade/deploy/billing"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: zip FOLDER VERSION")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "zip:", err)
		os.Exit(1)
	}
}

func run(folder, version string) error {
	bundles := billing.Bundles()
	for _, name := range slices.Sorted(maps.Keys(bundles)) {
		var b bytes.Buffer
		if err := bundles[name].WriteZip(&b); err != nil {
			return err
		}
		file := "palisade-" + name + "-" + version + ".zip"
		if err := os.WriteFile(filepath.Join(folder, file), b.Bytes(), 0o644); err != nil {
			return err
		}
		fmt.Printf("%x  %s\n", sha256.Sum256(b.Bytes()), file)
	}
	return nil
}
