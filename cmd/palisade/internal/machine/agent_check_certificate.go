package machine

import (
	"cmp"
	"slices"
	"strings"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/internal/util/files"
)

// noteOwnCertificate says which clients of the API get the admin's certificate instead of the fleet's.
func noteOwnCertificate(g *cli.Globals, api agent.APIConfig) {
	pair, err := files.ReadKeyPair(api.TLSCert, api.TLSKey)
	if err != nil {
		g.Note("palisade: the API would have only the fleet's certificate: api.tls_cert, api.tls_key: %s\n", cli.Clean(err.Error()))
		return
	}
	names := slices.Clone(pair.Leaf.DNSNames)
	for _, ip := range pair.Leaf.IPAddresses {
		names = append(names, ip.String())
	}
	g.Note("palisade: clients that call %s get api.tls_cert, which they can't verify with the fleet's CA\n",
		cli.Clean(cmp.Or(strings.Join(names, ", "), pair.Leaf.Subject.CommonName)))
}
