package shared

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

// Exceptions exempt something from a block on all VMs. They were written until format 12, and have become exemptions since. The kind stays
// declared for old audit records and backups, and so that the leader deletes those without an effect. Read them as fsm.Exemption.
var Exceptions = objects.Declare(objects.Spec[fsm.Exception]{
	Name:   fsm.ObjectException,
	Limit:  10_000,
	Access: objects.Access{BillingWrites: true},
	Owner: func(_ string, e *fsm.Exception) objects.Owner {
		return objects.Owner{VM: e.VM, VMAccount: e.Owner, Account: e.Account, Block: e.Block, Until: e.EndsAt}
	},
	Lifecycle: objects.Lifecycle{FollowsReinstall: true, EndsWithVM: true, EndsWithOwner: true, EndsWithBlock: true, Expires: true},
	Restore: &objects.Restore[fsm.Exception]{
		Title: func(_ string, e *fsm.Exception, o objects.Owner) string {
			if e.Remote != "" {
				return "the exception of the remote network " + e.Remote + " from block " + e.Block
			}
			return "the exception of " + o.String() + " from block " + e.Block
		},
		Rules: objects.RestoreRules{Unblocks: true},
	},
})
