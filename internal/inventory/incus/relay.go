package incus

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"net/http"
	"os"
	"strings"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
)

// daemonSocket returns the socket of Incus or LXD on this machine.
func daemonSocket() (string, error) {
	paths := []string{
		"/var/lib/incus/unix.socket", "/run/incus/unix.socket", "/var/snap/lxd/common/lxd/unix.socket", "/var/lib/lxd/unix.socket",
	}
	for _, path := range paths {
		if _, err := os.Stat(path); err == nil {
			return path, nil
		}
	}
	return "", errors.New("neither Incus nor LXD has a socket at " + strings.Join(paths, ", "))
}

// Relay answers the driver's requests on l until ctx ends. Access to the daemon's socket is as good as root, so
// no byte of a caller is passed on, and answers have only the fields that the driver reads.
func Relay(ctx context.Context, l net.Listener) error {
	s := http.Server{Handler: relay(daemonSocket), ReadHeaderTimeout: timeout}
	s.BaseContext = func(net.Listener) context.Context { return ctx }
	defer context.AfterFunc(ctx, func() { _ = s.Close() })()
	if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func relay(daemon func() (string, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx := r.Context()
		socket, err := daemon()
		if err != nil {
			reply[server](w, nil, err)
			return
		}
		switch r.Method + " " + r.RequestURI {
		case "GET " + serverPath:
			s, err := get[server](ctx, socket, serverPath)
			if err == nil {
				s.Relayed = true
			}
			reply(w, s, err)
		case "GET " + networksPath:
			all, err := readNetworks(ctx, socket)
			reply(w, all, err)
		case "GET " + leasesPath:
			all, err := readLeases(dataDir(socket))
			reply(w, all, err)
		case "GET " + instancesPath:
			all, err := get[[]instance](ctx, socket, instancesPath)
			if err == nil {
				inspect(*all, dataDir(socket), "/proc")
				removeSecrets(*all)
			}
			reply(w, all, err)
		case "GET " + eventsPath:
			relayEvents(w, r, socket)
		default:
			http.Error(w, "this socket only lists instances and their addresses", http.StatusForbidden)
		}
	}
}

// removeSecrets keeps only the keys that the driver reads. Others, such as cloud-init's data, can have passwords.
func removeSecrets(all []instance) {
	for _, in := range all {
		for name, d := range in.Devices {
			if d.Type != "unix-char" {
				d.Source, d.Path = "", ""
				in.Devices[name] = d
			}
		}
		maps.DeleteFunc(in.Config, func(key, _ string) bool {
			ofNIC := strings.HasPrefix(key, "volatile.") && (strings.HasSuffix(key, ".hwaddr") || strings.HasSuffix(key, ".host_name"))
			return key != uuidKey && !ofNIC
		})
	}
}

func reply[T any](w http.ResponseWriter, metadata *T, err error) {
	body := response[T]{Metadata: metadata}
	if err != nil {
		body.Error = err.Error()
		w.WriteHeader(http.StatusBadGateway)
	}
	_ = json.NewEncoder(w).Encode(body) // it only fails if the caller is gone
}

// relayEvents tells the caller that something has changed, but not what. After an error it hangs up, and the caller polls instead.
func relayEvents(w http.ResponseWriter, r *http.Request, socket string) {
	caller, err := websocket.Accept(w, r, nil)
	if err != nil {
		return // Accept has sent the error
	}
	defer func() { _ = caller.CloseNow() }()
	ctx := caller.CloseRead(r.Context()) // ends when the caller hangs up
	_ = follow(ctx, socket, func() { _ = wsjson.Write(ctx, caller, response[event]{Metadata: &event{Action: "instance-updated"}}) })
}
