package wording

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
)

// unitOf derives the unit of a query's result from the names of its functions and metrics.
func unitOf(expr string) string {
	switch {
	case strings.Contains(expr, "histogram_quantile("):
		return "seconds"
	case strings.Contains(expr, "rate("):
		return "a rate"
	case strings.Contains(expr, "_seconds{"):
		return "seconds"
	case strings.Contains(expr, "_failing{"):
		return "yes or no"
	}
	// A panel has one set of colours, so each severity counts as a unit.
	return "a number " + regexp.MustCompile(`severity="\w+"`).FindString(expr)
}

func TestEachPanelHasOneUnit(t *testing.T) {
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(read(t, "deploy/grafana/palisade.json")), &dashboard); err != nil || len(dashboard.Panels) == 0 {
		t.Fatalf("the dashboard has no panels: %v", err)
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			if first, unit := unitOf(panel.Targets[0].Expr), unitOf(target.Expr); unit != first {
				t.Errorf("the panel %q mixes %s and %s", panel.Title, first, unit)
			}
		}
	}
}
