package libvirt

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/platform"
)

// The XML namespaces of the platforms, without the minor version. Nova's 1.1 adds the ports to 1.0.
const (
	novaNamespace = "http://openstack.org/xmlns/libvirt/nova/1."
	oneNamespace  = "http://opennebula.org/xmlns/libvirt/1."
)

// tenantID matches the id of a project or user. Keystone's ids have up to 64 characters, and need not be UUIDs.
var tenantID = regexp.MustCompile(`^[0-9A-Za-z_-]{1,64}$`)

// metadataEntry is a child of a domain's metadata element. The names of server, project and user are only labels: customers choose them,
// and both the name and the owner of a VM can select the target of a block.
type metadataEntry struct {
	XMLName xml.Name
	Project struct {
		ID   string `xml:"uuid,attr"`
		Name string `xml:",chardata"`
	} `xml:"owner>project"`
	IPs []struct {
		Type    string `xml:"type,attr"`
		Address string `xml:"address,attr"`
	} `xml:"ports>port>ip"`
	UserID   string `xml:"uid"`
	UserName string `xml:"uname"`
	Name     string `xml:"name"`
	Created  string `xml:"stime"`
}

// tenant returns the platform that wrote the entry, and its id for the VM's owner. Both are empty for entries of other programs.
func (e *metadataEntry) tenant() (name, id string) {
	switch {
	case e.XMLName.Local == "instance" && strings.HasPrefix(e.XMLName.Space, novaNamespace):
		return platform.OpenStack, e.Project.ID
	case e.XMLName.Local == "vm" && strings.HasPrefix(e.XMLName.Space, oneNamespace):
		return platform.OpenNebula, strings.TrimSpace(e.UserID)
	}
	return "", ""
}

// metadataEntries reads the whole XML of a domain, because its root element may declare the namespaces.
func metadataEntries(text string) ([]metadataEntry, error) {
	var doc struct {
		Metadata struct {
			Entries []metadataEntry `xml:",any"`
		} `xml:"metadata"`
	}
	err := xml.Unmarshal([]byte(text), &doc)
	return doc.Metadata.Entries, err
}

// platformOf returns the platform that has defined a domain. It is "" if none has, or if the XML can't be read.
func platformOf(text string) string {
	if !strings.Contains(text, novaNamespace) && !strings.Contains(text, oneNamespace) {
		return "" // saves parsing the XML a second time
	}
	entries, _ := metadataEntries(text)
	for _, entry := range entries {
		if name, _ := entry.tenant(); name != "" {
			return name
		}
	}
	return ""
}

// addPlatform adds the owner, labels and addresses that a platform wrote into a domain's XML. It describes the values that can't be read.
func addPlatform(vm *inventory.VM, text, name string) (problems []string) {
	if name == "" {
		return nil
	}
	entries, err := metadataEntries(text)
	if err != nil {
		return []string{fmt.Sprintf("metadata: %v", err)}
	}
	var ids []string // a domain that has run through an upgrade of Nova can have an entry of each version
	var tenantName string
	for _, entry := range entries {
		if writer, id := entry.tenant(); writer == name {
			ids = append(ids, id)
			vm.Label, tenantName = strings.TrimSpace(entry.Name), strings.TrimSpace(cmp.Or(entry.Project.Name, entry.UserName))
			problems = append(problems, entry.addHints(vm)...)
		}
	}
	ids = slices.Compact(ids)
	hasOwnEntry := slices.ContainsFunc(entries, func(e metadataEntry) bool { return e.XMLName == xml.Name{Space: Namespace, Local: "owner"} })
	switch {
	case len(ids) == 0, vm.Owner != "", hasOwnEntry: // the hoster's own entry counts even if it can't be read
	case len(ids) > 1 || !tenantID.MatchString(ids[0]):
		problems = append(problems, fmt.Sprintf("metadata: %s: want one valid id of an owner, found %q", name, ids))
	default:
		vm.Owner = platform.Account(name, ids[0])
		if tenantName != "N/A" { // Nova's placeholder
			vm.OwnerLabel = tenantName
		}
	}
	return problems
}

// addHints adds the fixed addresses of Nova's ports. They are only hints, because a tenant may give a subnet any range, even a public one.
func (e *metadataEntry) addHints(vm *inventory.VM) (problems []string) {
	for _, ip := range e.IPs {
		address, err := inventory.Address(ip.Address)
		hint := inventory.Hint{Address: address}
		switch {
		case ip.Type != "fixed", len(vm.NICs) == 0, len(vm.Hints) == fsm.MaxVMAddresses:
		case err != nil:
			problems = append(problems, fmt.Sprintf("metadata: port: %v", err))
		case address.IsGlobalUnicast() && !slices.Contains(vm.Hints, hint):
			vm.Hints = append(vm.Hints, hint)
		}
	}
	return problems
}

// DetectPlatform returns the value for Options.Platform that fits the first domain with a platform's metadata, or "" if no domain has any.
// It makes its own connection, and does not need Run.
func (d *Driver) DetectPlatform(ctx context.Context) (string, error) {
	c, err := dial(ctx, d.opt)
	if err != nil {
		return "", fmt.Errorf("libvirt at %s: %w", d.opt.Socket, err)
	}
	defer c.close()
	refs, err := c.domains(false)
	if err != nil {
		return "", err
	}
	for _, r := range refs {
		text, err := c.xml(r)
		if errors.Is(err, errConnection) {
			return "", err
		}
		if name := platformOf(text); name != "" {
			return name, nil
		}
	}
	return "", nil
}
