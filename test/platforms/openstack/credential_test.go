package openstack

import (
	"fmt"
	"net/http"
	"os"
	"testing"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/applicationcredentials"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/projects"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/roles"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/users"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/networks"
)

const keystone = "http://" + controller + ":5000/v3"

type credential = applicationcredentials.ApplicationCredential

// addCredential follows docs/addresses.md.
func (c *cloud) addCredential(t *testing.T) *credential {
	t.Helper()
	const name = "palisade"
	ctx, identity := t.Context(), c.admin.identity
	project, err := projects.Create(ctx, identity, projects.CreateOpts{Name: name}).Extract()
	check(t, err)
	reader, err := users.Create(ctx, identity, users.CreateOpts{Name: name, Password: password}).Extract()
	check(t, err)
	role, err := roles.Create(ctx, identity, roles.CreateOpts{Name: name}).Extract()
	check(t, err)
	check(t, roles.Assign(ctx, identity, role.ID, roles.AssignOpts{UserID: reader.ID, ProjectID: project.ID}).Err)
	made, err := applicationcredentials.Create(ctx, login(t, name).identity, reader.ID, applicationcredentials.CreateOpts{
		Name: name, AccessRules: []applicationcredentials.AccessRule{{Service: "network", Method: http.MethodGet, Path: "/v2.0/*"}},
	}).Extract()
	check(t, err)
	return made
}

func (c *cloud) setCredential(t *testing.T, auth string) (string, error) {
	t.Helper()
	file := "clouds:\n  rig:\n    auth: {auth_url: '" + keystone + "', " + auth + "}\n"
	check(t, os.WriteFile(c.nodes[1].path("/root/clouds.yaml"), []byte(file), 0o600))
	return c.nodes[1].try("palisade", "neutron", "set", "/root/clouds.yaml")
}

func (c *cloud) connectNeutron(t *testing.T, with *credential) {
	t.Helper()
	out, err := c.setCredential(t, fmt.Sprintf("application_credential_id: '%s', application_credential_secret: '%s'", with.ID, with.Secret))
	check(t, err)
	t.Log("\n" + out)
}

// Keystone ignores access rules in its own API, so a credential with the role admin would fail this test.
func testReadOnly(t *testing.T, c *credential) {
	provider, err := openstack.NewClient(keystone)
	check(t, err)
	provider.HTTPClient.Transport = &http.Transport{DisableKeepAlives: true}
	options := gophercloud.AuthOptions{ApplicationCredentialID: c.ID, ApplicationCredentialSecret: c.Secret}
	check(t, openstack.Authenticate(t.Context(), provider, options))
	neutron, err := openstack.NewNetworkV2(provider, gophercloud.EndpointOpts{})
	check(t, err)
	if err := networks.Create(t.Context(), neutron, networks.CreateOpts{}).Err; !gophercloud.ResponseCodeIs(err, http.StatusUnauthorized) {
		t.Errorf("a write to Neutron: %v", err)
	}
	identity, err := openstack.NewIdentityV3(provider, gophercloud.EndpointOpts{})
	check(t, err)
	err = projects.Create(t.Context(), identity, projects.CreateOpts{Name: "another"}).Err
	if !gophercloud.ResponseCodeIs(err, http.StatusForbidden) {
		t.Errorf("a write to Keystone: %v", err)
	}
}
