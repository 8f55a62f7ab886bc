package neutron

import (
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/sealed"
)

// source is the name of Neutron in assignments, and the id of its connection and its coverage.
const source = "neutron"

// connection is how the leader reaches Neutron.
type connection struct {
	AuthURL  string   `json:"auth_url"` // only for display: the leader uses the URL in Sealed, so that nobody can redirect the secret
	Networks []string `json:"networks,omitempty"`
	Sealed   []byte   `json:"sealed"` // a cloud.Credential
}

var connections = objects.Declare(objects.Spec[connection]{
	Name: "neutron-connection", Feature: "neutron", Limit: 1,
	Access: objects.Access{Private: true},
})

var credentialKind = sealed.Declare(sealed.Kind{
	Name: connections.Name(), Title: "OpenStack credential", Advice: "Replace it in Keystone, then: palisade neutron set",
	Find: sealed.In(connections, func(c *connection) []byte { return c.Sealed }),
})
