package nft

import (
	"testing"

	"github.com/palisade/palisade/internal/testutil/testnet"
)

const port = testnet.Port

type (
	netNS    = testnet.Namespace
	endpoint = testnet.Endpoint
	testbed  = testnet.Net
	flow     = testnet.Flow
)

func newNetNS(t testing.TB) netNS {
	t.Helper()
	return testnet.NewNamespace(t)
}

func newTestbed(t *testing.T) *testbed {
	t.Helper()
	return testnet.New(t)
}
