package move

import (
	"fmt"
	glob "path"
	"strings"

	"github.com/palisade/palisade/feature/move/internal/topology"
)

// matchesPlace reports whether a pattern such as "vmbr*" or "vmbr0/1??" matches a place or its bridge.
func matchesPlace(pattern, place string) bool {
	whole, _ := glob.Match(pattern, place)
	bridge, _ := glob.Match(pattern, topology.BridgeOf(place))
	return whole || bridge
}

func validatePatterns(patterns []string) error {
	for _, text := range patterns {
		pattern := strings.TrimPrefix(text, "!")
		if _, err := glob.Match(pattern, ""); err != nil || pattern == "" || strings.ContainsAny(pattern, " ,!") {
			return fmt.Errorf(`bridges: %q is not a name or pattern such as "br0", "vmbr0/100" for one VLAN, or "!virbr*" for no tunnels`, text)
		}
	}
	return nil
}
