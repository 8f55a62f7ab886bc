package cloud

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/config/clouds"
	"gopkg.in/yaml.v2"

	"github.com/palisade/palisade/internal/util/text"
)

// FromFile reads a cloud's credential from a clouds.yaml, and from the secure.yaml beside it. The name may be empty if the file has only
// one cloud.
func FromFile(path, name string) (*Credential, error) {
	data, err := text.ReadFile(path)
	if err != nil {
		return nil, err
	}
	name, entry, err := chooseCloud(data, name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	options := []clouds.ParseOption{clouds.WithCloudName(name), clouds.WithCloudsYAML(bytes.NewReader(data))}
	if secure, err := text.ReadFile(filepath.Join(filepath.Dir(path), "secure.yaml")); err == nil {
		options = append(options, clouds.WithSecureYAML(bytes.NewReader(secure)))
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	auth, endpoint, tls, err := clouds.Parse(options...)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", path, err)
	case tls.InsecureSkipVerify:
		return nil, fmt.Errorf("%s: \"verify: false\" is not supported; name the cloud's CA with cacert", path)
	case len(tls.Certificates) > 0:
		return nil, fmt.Errorf("%s: client certificates are not supported; use an application credential", path)
	}
	c := &Credential{
		AuthURL: auth.IdentityEndpoint, Region: endpoint.Region, Interface: string(endpoint.Availability),
		ApplicationID: auth.ApplicationCredentialID, ApplicationName: auth.ApplicationCredentialName,
		ApplicationSecret: auth.ApplicationCredentialSecret,
		Username:          auth.Username, UserID: auth.UserID, Password: auth.Password,
		UserDomainID: auth.DomainID, UserDomainName: auth.DomainName,
	}
	if s := auth.Scope; s != nil {
		c.ProjectID, c.ProjectName, c.SystemScope = s.ProjectID, s.ProjectName, s.System
		c.ProjectDomainID, c.ProjectDomainName = s.DomainID, s.DomainName
	}
	if file := cmp.Or(os.Getenv("OS_CACERT"), entry.CACertFile); file != "" { // any voter may lead, so the fleet needs the content
		if c.CA, err = readCA(file); err != nil {
			return nil, err
		}
	}
	return c, c.Validate()
}

func readCA(path string) (string, error) {
	const limit = 6000 // as in the tag of Credential.CA
	data, err := text.ReadFile(path)
	if len(data) > limit {
		return "", fmt.Errorf("cacert %s has more than %d bytes: give only the cloud's CA, or none to use the system's", path, limit)
	}
	return string(data), err
}

func chooseCloud(data []byte, name string) (string, clouds.Cloud, error) {
	var file clouds.Clouds
	if err := yaml.Unmarshal(data, &file); err != nil {
		return "", clouds.Cloud{}, fmt.Errorf("want a clouds.yaml, not an openrc script or another file: %w", err)
	}
	names := slices.Sorted(maps.Keys(file.Clouds))
	if name == "" && len(names) == 1 {
		name = names[0]
	}
	entry, found := file.Clouds[name]
	switch {
	case len(names) == 0:
		return "", entry, errors.New(`it has no entry under "clouds:"`)
	case !found:
		return "", entry, fmt.Errorf("choose one of its clouds with --cloud: %s", strings.Join(names, ", "))
	case entry.AuthInfo == nil:
		return "", entry, fmt.Errorf(`the cloud %s has no section "auth:"`, name)
	}
	return name, entry, nil
}
