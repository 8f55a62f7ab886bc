// Package billing has the files that billing systems install to suspend VMs in a fleet. They are written in PHP, like these systems.
package billing

import (
	"archive/zip"
	"embed"
	"io"
	"io/fs"
	"maps"
	"slices"
	"time"
)

//go:embed *.php whmcs fossbilling
var files embed.FS

// Bundle lists the files that one billing system installs: it maps the path of each file, below that system's folder, to its path in this
// package.
type Bundle map[string]string

// Bundles returns all bundles by name. None has a config.php, so that an upgrade keeps the installed one.
func Bundles() map[string]Bundle {
	return map[string]Bundle{
		"php": {
			"palisade/Palisade.php": "Palisade.php", "palisade/config.sample.php": "config.php", "palisade/webhook.php": "webhook.php",
		},
		"whmcs": {
			"includes/hooks/palisade.php":    "whmcs/palisade.php",
			"includes/palisade/Palisade.php": "Palisade.php", "includes/palisade/config.sample.php": "config.php",
			"includes/palisade/PalisadeModule.php": "PalisadeModule.php", "includes/palisade/WhmcsServices.php": "whmcs/WhmcsServices.php",
			"includes/palisade/check.php":          "whmcs/check.php",
			"includes/palisade/PalisadeQuotas.php": "PalisadeQuotas.php", "includes/palisade/WhmcsUsage.php": "whmcs/WhmcsUsage.php",
			"includes/palisade/PalisadeReporter.php": "PalisadeReporter.php", "includes/palisade/PalisadePanels.php": "PalisadePanels.php",
			"includes/palisade/PalisadeAddressFields.php": "PalisadeAddressFields.php",
		},
		"fossbilling": {
			"modules/Palisade/Service.php": "fossbilling/Service.php", "modules/Palisade/manifest.json": "fossbilling/manifest.json",
			"modules/Palisade/Palisade.php": "Palisade.php", "modules/Palisade/config.sample.php": "config.php",
			"modules/Palisade/PalisadeModule.php": "PalisadeModule.php", "modules/Palisade/check.php": "fossbilling/check.php",
			"modules/Palisade/FossBillingOrders.php":     "fossbilling/FossBillingOrders.php",
			"modules/Palisade/PalisadeQuotas.php":        "PalisadeQuotas.php",
			"modules/Palisade/PalisadeReporter.php":      "PalisadeReporter.php",
			"modules/Palisade/PalisadePanels.php":        "PalisadePanels.php",
			"modules/Palisade/PalisadeAddressFields.php": "PalisadeAddressFields.php",
		},
	}
}

// Files returns the content of each file of the bundle by its path.
func (b Bundle) Files() (map[string][]byte, error) {
	out := map[string][]byte{}
	for path, from := range b {
		text, err := fs.ReadFile(files, from)
		if err != nil {
			return nil, err
		}
		out[path] = text
	}
	return out, nil
}

// WriteZip writes the bundle as a ZIP archive. The same files give the same bytes.
func (b Bundle) WriteZip(w io.Writer) error {
	all, err := b.Files()
	if err != nil {
		return err
	}
	archive := zip.NewWriter(w)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		f, err := archive.CreateHeader(&zip.FileHeader{Name: path, Method: zip.Deflate, Modified: time.Date(1980, 1, 1, 0, 0, 0, 0, time.UTC)})
		if err != nil {
			return err
		}
		if _, err := f.Write(all[path]); err != nil {
			return err
		}
	}
	return archive.Close()
}
