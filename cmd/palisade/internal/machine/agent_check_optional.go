package machine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"syscall"
	"time"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/internal/util/files"
)

// checkOptionalParts refuses secrets, certificates and ports that the agent would start without, with the problem start_incomplete.
func checkOptionalParts(ctx context.Context, cfg agent.Config) (failed error) {
	note := func(key string, err error) {
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", key, err))
		}
	}
	if file := cfg.API.OIDC.ClientSecretFile; file != "" {
		_, err := files.ReadSecret(file)
		note("api.oidc.client_secret_file", err)
	}
	if file := cfg.API.OIDC.CAFile; file != "" {
		_, err := files.ReadCertPool(file)
		note("api.oidc.ca_file", err)
	}
	if !agentStopped(ctx, cfg.API.Socket) {
		return failed // it may hold the ports itself
	}
	note("api.listen", portInUse(ctx, cfg.API.Listen))
	for _, f := range cfg.Features {
		extras := f.New(feature.Node{}).Extras
		note(f.Name+".listen", portInUse(ctx, feature.Find[feature.Hosting](extras).Listen))
		if site := feature.Find[feature.CustomerSite](extras).Customers; site != nil {
			note(f.Name+".listen", portInUse(ctx, site.Address))
		}
	}
	return failed
}

// agentStopped reports whether it is certain that no agent listens on a socket.
func agentStopped(ctx context.Context, socket string) bool {
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "unix", socket)
	if err == nil {
		_ = conn.Close()
	}
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)
}

// portInUse ignores errors other than a busy port, because a config may be checked on a machine that lacks its addresses.
func portInUse(ctx context.Context, address string) error {
	if address == "" {
		return nil
	}
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	if ln != nil {
		_ = ln.Close()
	}
	return nil
}
