package manual

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestAdviceLeadsToTheInstalledPage(t *testing.T) {
	for programDir, docs := range map[string]string{"usr/bin": "usr/share/doc/palisade/docs", "archive": "archive/docs", "bin": "docs"} {
		root := t.TempDir()
		if err := os.CopyFS(root, fstest.MapFS{docs + "/problems.md": {}}); err != nil {
			t.Fatal(err)
		}
		const rest = "/problems.md), not docs/upgrade.md or /srv/docs/problems.md."
		if got, want := locate("See (docs"+rest, filepath.Join(root, programDir)), "See ("+filepath.Join(root, docs)+rest; got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
