package cli

import (
	"strings"
	"testing"
)

func TestAnImageWithoutATagNeverChangesAnAppOfThatName(t *testing.T) {
	if _, err := (&runCmd{Image: "wordpress", Name: "blog"}).target(); err == nil || !strings.Contains(err.Error(), "wordpress:latest") {
		t.Errorf("with another name, the error is %v", err)
	}
	for _, name := range []string{"", "wordpress"} {
		if target, err := (&runCmd{Image: "wordpress", Name: name}).target(); err != nil || target.name != "wordpress" {
			t.Errorf("with the name %q, the target is %+v, %v", name, target, err)
		}
	}
}
