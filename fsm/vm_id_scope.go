package fsm

// IDScope says where the VM numbers of a node's hypervisor are unique, and which prefix turns them into ids. All nodes of one scope need
// the same prefix, and no other scope may use it.
type IDScope struct {
	Driver string `pb:"1,intern" audit:"driver"` // of the inventory
	Prefix string `pb:"2,intern" audit:"prefix"`
	// Scope is an opaque name of the hypervisor's cluster, or of the standalone node. It is empty if the driver can't tell.
	Scope string `pb:"3,intern" audit:"scope"`
}

const maxIDScopes = 8

func checkIDScopes(scopes []IDScope) *Error {
	for _, s := range scopes {
		if refused := first(
			checkWord("id_scopes.driver", s.Driver),
			checkID("id_scopes.prefix", s.Prefix),
			checkText("id_scopes.scope", s.Scope, MaxNameBytes),
		); refused != nil {
			return refused
		}
	}
	return checkCount("id_scopes", len(scopes), maxIDScopes)
}
