package forms

import (
	"regexp"
	"strings"

	"github.com/palisade/palisade/internal/util/networks"
)

var setting = regexp.MustCompile(`([a-z-]+)=("(?:[^"\\]|\\.)*"|[^ ]*)`)

// routerOS reads a line of what RouterOS exports: add address=192.0.2.0/24 list=NAME comment="…". Entries that are disabled are left out.
func (p *parser) routerOS(line string) error {
	for strings.HasSuffix(line, `\`) { // goes on in the next line
		next, err := p.in.ReadSlice('\n')
		line = strings.TrimSuffix(line, `\`) + strings.TrimSpace(string(next))
		if p.more++; err != nil {
			break
		}
	}
	values := map[string]string{}
	for _, m := range setting.FindAllStringSubmatch(line, -1) {
		values[m[1]] = strings.Trim(m[2], `"`)
	}
	if err := p.oneSet(values["list"], "export one alone: /ip firewall address-list export where list="); err != nil {
		return err
	}
	if values["disabled"] == "yes" {
		return nil
	}
	e, ok := networks.Parse(p.several, values["address"])
	if !ok {
		e = networks.Entry{Fault: "has no address"}
	}
	return p.take(line, e)
}
