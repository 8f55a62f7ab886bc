package setup

import (
	"math"
	"path/filepath"
	"testing"
)

func TestSpaceOfADirectoryThatIsNotMadeYet(t *testing.T) {
	c, path := &checker{}, filepath.Join(t.TempDir(), "lib", "data")
	c.space(path, 1)
	c.space(path, math.MaxUint64)
	if len(c.found) != 1 || c.found[0].Result != Failed {
		t.Errorf("want one failure, got %+v", c.found)
	}
}
