package hook

import (
	"io"
	"net"
	"path/filepath"
	"testing"
)

func TestAnAgentThatFailsAtItsStartIsDown(t *testing.T) {
	for answer, want := range map[string]bool{"": true, "HTTP/1.0 503 Service Unavailable\r\n\r\n": false} {
		socket := filepath.Join(t.TempDir(), "s")
		listener, err := new(net.ListenConfig).Listen(t.Context(), "unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			defer listener.Close()
			if conn, err := listener.Accept(); err == nil {
				_, _ = conn.Read(make([]byte, 512))
				_, _ = io.WriteString(conn, answer)
				_ = conn.Close()
			}
		}()
		if got := agentIsDown(t.Context(), socket); got != want {
			t.Errorf("after the answer %q, the agent is down: %t", answer, got)
		}
	}
}
