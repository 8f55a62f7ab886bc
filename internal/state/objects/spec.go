// Package objects gives types and rules to the objects that features keep in the replicated state. A kind of object is declared once, with
// Declare. Limits, permissions, restore plans and the lifecycle of its objects all follow from that declaration. See DESIGN.md.
package objects

import "time"

// Spec describes a kind whose objects are stored as the JSON of T. Only Name is required. Its functions must depend on nothing but their
// arguments.
type Spec[T any] struct {
	// Name is stored with each object, so it can never change.
	Name string
	// Feature names the only feature that writes the objects. While it is unavailable on the leader, they can't be written. Leave it empty
	// if others write them in one batch with a block or an unblock, as they do with shared kinds and the settings of VMs.
	Feature string
	// Limit is the largest number of objects; fsm.MaxObjectsOfKind if it is zero. The leader refuses more.
	Limit int
	// Formats lists what older releases do not understand.
	Formats []Format[T]
	Access  Access
	// Owner says whose an object is. Without it, the objects belong to the fleet.
	Owner     func(id string, v *T) Owner
	Lifecycle Lifecycle
	// Restore is set if customers lose something when a backup lacks the latest changes.
	Restore *Restore[T]
	// Credential is set if an object admits a caller.
	Credential Credential
}

// Credential says how a restore revokes an object of the backup that was deleted since.
type Credential int

// The values of Spec.Credential. With the zero value, the object returns.
const (
	RevokeByDeleting Credential = iota + 1
	RevokeByEmptying            // for an object that must exist as long as another one refers to it
)

// Format describes objects that releases before a command format do not understand.
type Format[T any] struct {
	Since uint32
	Uses  func(v *T) bool // nil: all objects of the kind
	// Lost says what a downgrade would switch off, for example "recipes". If it is empty, an older release would misread such an object, so
	// Kind.CheckFormat refuses it until the upgrade is final.
	Lost string
}

// Access says who may read and write objects. The scopes of a feature's routes apply as well.
type Access struct {
	// Private hides the content from auditors. They read the audit, which has each version of every object.
	Private bool
	// BillingWrites lets tokens with the scope billing write and delete the objects.
	BillingWrites bool
}

// Owner is what an object belongs to. Each field may be empty.
type Owner struct {
	VM, Account, Block, App string
	VMAccount               string    // the account that had the VM when the object was made; see Lifecycle.EndsWithOwner
	Until                   time.Time // when the object stops to apply
	// Restricts says that blocks may end with the object. It then outlasts a sale by the platform, which may be a mistake.
	Restricts bool
}

// Lifecycle says what happens to an object when its Owner changes. By default, nothing does.
type Lifecycle struct {
	// FollowsReinstall makes the object a setting of its VM. It passes to a VM that replaces this one, and goes to the archive if another
	// customer gets the VM's id. Its id must be OfVM and the VM's id, or else its field "vm" must have that id.
	FollowsReinstall bool
	// EndsWithLife deletes an object that is not a setting when another customer gets the id of its VM.
	EndsWithLife bool

	// The leader deletes the object:
	EndsWithVM          bool          // when the VM is removed from the registry
	EndsOnSale          bool          // when the VM goes to another customer, see fsm.Sale
	EndsWithOwner       bool          // when the VM's account is no longer Owner.VMAccount
	EndsWithBlock       bool          // when the block is over
	EndsWithBlockRecord bool          // when the state forgets the block, so that an undo still finds the object
	Expires             bool          // at Owner.Until
	MaxAge              time.Duration // this long after its last change, unless that is zero
}

// Restore says how a restore plan treats the objects that have changed since the backup.
type Restore[T any] struct {
	// Title names an object for people, for example "the traffic quota of VM 101".
	Title func(id string, v *T, owner Owner) string
	// Changes optionally describes what the backup lacks. fields are the names of those that differ. backup is the zero value if the object
	// is new.
	Changes func(latest, backup *T, fields []string) []string
	Rules   RestoreRules
}

// RestoreRules say which changes are losses, and whether "restore --keep" repeats them. Fields have their JSON names, so that fields of
// later releases are compared too.
type RestoreRules struct {
	// CustomersOnly leaves out the objects that belong to neither a VM nor an account.
	CustomersOnly bool
	// Compared are the fields whose change is a loss. If it is empty, these are all fields but the Ignored ones.
	Compared, Ignored []string
	// FromBackup are fields that keep the backup's value when the object is carried over. Their change is not a loss.
	FromBackup []string
	// Advice is set if a change is not safe to carry over, and says what to do instead.
	Advice string
	// Unblocks is true if an object that returns with the backup lets blocked packets pass.
	Unblocks bool
}
