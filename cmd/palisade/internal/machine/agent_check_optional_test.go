package machine

import (
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent"
)

func TestCheckRefusesABusyPortUnlessTheAgentRuns(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	cfg := agent.Config{API: agent.APIConfig{Listen: taken.Addr().String(), Socket: filepath.Join(t.TempDir(), "s")}}
	if err := checkOptionalParts(t.Context(), cfg); err == nil || !strings.HasPrefix(err.Error(), "api.listen: ") {
		t.Errorf("without an agent: %v", err)
	}
	socket, err := net.Listen("unix", cfg.API.Socket)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	if err := checkOptionalParts(t.Context(), cfg); err != nil {
		t.Errorf("with an agent: %v", err)
	}
}
