package libvirt

import (
	"encoding/xml"
	"errors"
	"io"
	"strings"

	"libvirt.org/go/libvirtxml"

	"github.com/palisade/palisade/internal/inventory"
)

// Namespace is the XML namespace of Palisade's elements in the metadata of a domain. "virsh metadata" sets them.
const Namespace = "urn:palisade"

// owner returns the account that the metadata of a domain names: <palisade:owner xmlns:palisade="urn:palisade">acct-42</palisade:owner>.
func owner(metadata *libvirtxml.DomainMetadata) (string, error) {
	if metadata == nil {
		return "", nil
	}
	for in := xml.NewDecoder(strings.NewReader(metadata.XML)); ; {
		token, err := in.Token()
		switch {
		case errors.Is(err, io.EOF):
			return "", nil
		case err != nil:
			return "", err
		}
		begin, ok := token.(xml.StartElement)
		if !ok || begin.Name != (xml.Name{Space: Namespace, Local: "owner"}) {
			continue
		}
		var name string
		if err := in.DecodeElement(&name, &begin); err != nil {
			return "", err
		}
		name = strings.TrimSpace(name)
		if err := inventory.CheckOwner(name); err != nil {
			return "", err
		}
		return name, nil
	}
}
