package openstack

import (
	"encoding/json"
	"net/http"
	"os"
	"testing"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/projects"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/networks"

	"github.com/palisade/palisade/test/platforms"
)

const keystone = "http://" + controller + ":5000/v3"

type credential struct{ ID, Secret string }

// addCredential runs the guide's commands for Keystone. testdata/node.sh has configured Neutron.
func (c *cloud) addCredential(t *testing.T) *credential {
	t.Helper()
	scripts := guide.Scripts(t, platforms.AddressesSection, "--password-prompt", "--password "+password)
	runAs := func(name, script string) string {
		return c.nodes[0].must(t, "env", "OS_AUTH_URL="+keystone, "OS_IDENTITY_API_VERSION=3", "OS_USERNAME="+name, "OS_PROJECT_NAME="+name,
			"OS_PASSWORD="+password, "OS_USER_DOMAIN_ID=default", "OS_PROJECT_DOMAIN_ID=default", "sh", "-ec", script)
	}
	runAs("admin", scripts[0])
	var made credential
	check(t, json.Unmarshal([]byte(runAs("palisade", scripts[1]+" -f json")), &made))
	return &made
}

func (c *cloud) setCredential(t *testing.T, auth string) (string, error) {
	t.Helper()
	file := "clouds:\n  rig:\n    auth: {auth_url: '" + keystone + "', " + auth + "}\n"
	check(t, os.WriteFile(c.nodes[1].path("/root/clouds.yaml"), []byte(file), 0o600))
	return c.nodes[1].try("palisade", "neutron", "set", "/root/clouds.yaml")
}

func (c *cloud) connectNeutron(t *testing.T, with *credential) {
	t.Helper()
	scripts := guide.Scripts(t, platforms.AddressesSection,
		"https://keystone.example.com:5000/v3", keystone, "CREDENTIAL_ID", with.ID, "CREDENTIAL_SECRET", with.Secret)
	t.Log("\n" + c.nodes[1].must(t, "bash", "-ec", "cd /root\n"+scripts[2]))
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
