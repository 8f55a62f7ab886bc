package lists

import (
	"context"
	"fmt"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// mayChange returns an error if only admins may change a list, and the caller is none. Only admins add blocks on all VMs, and the list's
// content decides what such a block does.
func mayChange(ctx context.Context, f api.Fleet, v *fsm.View, name string) error {
	for _, b := range v.UseOfList(name).ForAllVMs {
		if p := f.Needs(ctx, fsm.ScopeAdmin, fmt.Sprintf("to change a list that block %s on all VMs uses", b.ID)); p != nil {
			return p
		}
	}
	return nil
}
