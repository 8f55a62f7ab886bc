package apps

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

// invitation is the prefix of the ids of callers that have only a join token.
const invitation = "invited:"

// findHost returns the id of the host whose key has this hash. If the hash is that of a join token, the id has the prefix invitation.
func findHost(v *fsm.View, hash [sha256.Size]byte) string {
	key, known := state.HostKeys.Get(v, state.KeyID(hash))
	if !known {
		return ""
	}
	switch h, _ := state.Hosts.Get(v, key.Host); hostapi.Hash(hash) {
	case h.Token:
		return key.Host
	case h.Invitation:
		return invitation + key.Host
	}
	return ""
}

func (s *service) hostRoutes() []api.Route {
	jsonOf := func(v any) api.Body { return api.Body{Types: map[string]any{"application/json": v}} }
	op := func(method, path, id, summary string) api.Operation {
		// Each change by a host is a command. Hosts have no rate limit, so their repeated requests must not reach the raft log.
		return api.Operation{
			Method: method, Path: "/v1/host/" + path, ID: id, Summary: summary, MaxBody: hostapi.MaxReportBytes, NoSideEffects: true,
		}
	}
	volume := op(http.MethodPut, "volumes/{job}", "host-volume", "Send the files of a volume that this host is to save")
	exec := op(http.MethodPut, "execs/{id}", "host-exec", "Send the output and the result of a command that this host is to run")
	volume.MaxBody, exec.MaxBody = state.ArchiveLimit(state.MaxVolumeBytes), s.cfg.MaxImageBytes
	return []api.Route{
		api.Stream(api.Streaming{
			Operation: volume, Request: api.Body{Types: map[string]any{"application/octet-stream": nil}},
			ReadTimeout: state.SaveTime, WriteTimeout: state.SaveTime + 10*time.Minute,
		}, s.takeVolume),
		api.Stream(api.Streaming{
			Operation: exec, Request: api.Body{Types: map[string]any{"application/octet-stream": nil}},
			ReadTimeout: state.ExecTime + time.Minute, WriteTimeout: state.ExecTime + 10*time.Minute,
		}, s.takeExec),
		api.Stream(api.Streaming{
			Operation: op(http.MethodPost, "join", "host-join", "Join the fleet with a machine that others own; the key is that of the join token"),
			Request:   jsonOf(hostapi.JoinRequest{}), Response: jsonOf(hostapi.JoinAnswer{}),
		}, s.join),
		api.Stream(api.Streaming{
			Operation: op(http.MethodGet, "assignments", "host-assignments",
				"Get the assignments of this host, as soon as their revision differs from after"),
			Response: jsonOf(hostapi.Assignments{}), ReadTimeout: hostapi.WaitFor + 10*time.Second, WriteTimeout: hostapi.WaitFor + 30*time.Second,
		}, s.assignments),
		api.Stream(api.Streaming{
			Operation: op(http.MethodGet, "images/{digest}", "host-image", "Get the image of an app that this host runs"),
			Response:  api.Body{Types: map[string]any{"application/octet-stream": nil}}, WriteTimeout: time.Hour,
		}, s.sendImage),
		api.Stream(api.Streaming{
			Operation: op(http.MethodPost, "report", "host-report", "Report what runs on this host"),
			Request:   jsonOf(hostapi.Report{}), ReadTimeout: 30 * time.Second,
		}, s.report),
		api.Stream(api.Streaming{Operation: op(http.MethodPost, "leave", "host-leave", "Leave the fleet once others have taken over")},
			s.leave),
		api.Stream(api.Streaming{
			Operation: op(http.MethodGet, "usage", "host-usage", "Get what apps have used on this host in this month"),
			Response:  jsonOf(hostapi.HostUsage{}),
		}, s.ownUsage),
		api.Stream(api.Streaming{
			Operation: op(http.MethodGet, "departure", "host-departure", "Get what this host waits for before it can leave"),
			Response:  jsonOf(hostapi.Departure{}),
		}, s.departure),
	}
}

// caller returns the id of the host that sends a request. It refuses the key of a join token.
func caller(ctx context.Context, f api.Fleet) (string, error) {
	id := f.CallerID(ctx)
	if strings.HasPrefix(id, invitation) {
		return "", api.Refuse(wire.CodeUnauthorized, "this is the key of a join token; join first")
	}
	return id, nil
}

type afterInput struct {
	After string `query:"after" maxLength:"64" doc:"Revision that the host has"`
}

func (s *service) assignments(ctx context.Context, f api.Fleet, in *afterInput, w http.ResponseWriter, r *http.Request) error {
	host, err := caller(ctx, f)
	if err != nil {
		return err
	}
	s.contacts.NoteCall(host, addressOf(r), nil)
	end, timeout := time.After(hostapi.WaitFor), time.After(catchUpFor)
	for {
		seen := s.catalogs.Index() // read before the catalog, which is then at least as new
		c := s.catalogs.Now()
		hostSeen, old := splitRevision(in.After)
		a := assign.ForHost(c, host)
		switch {
		case hostSeen > seen || c.Hosts[host] == nil && s.known(host): // the catalog is older than what the host has seen, or lacks the host
			select {
			case <-timeout:
				return api.Refuse(wire.CodeNotReady, "this node does not have the present state of the fleet")
			case <-time.After(catchUpPause):
				continue
			case <-ctx.Done():
				return nil
			}
		case a.Revision != old:
			a.Revision = fmt.Sprintf("%d.%s", seen, a.Revision)
			return write(w, a)
		}
		a.Revision = in.After
		for i := range a.Backs { // the host has them, and would otherwise download them every minute
			a.Backs[i].ConfigFiles = nil
		}
		select {
		case <-c.Next:
		case <-end:
			return write(w, a)
		case <-f.Closing():
			return write(w, a)
		case <-ctx.Done():
			return nil
		}
	}
}

const (
	catchUpFor   = 3 * time.Second
	catchUpPause = 20 * time.Millisecond
)

// splitRevision returns the log index and the content's hash in a revision. The index tells a node when its own state is older than the one
// that the host has seen. The node must not answer from such a state, or the host would end apps that other nodes have just assigned.
func splitRevision(revision string) (index uint64, hash string) {
	number, hash, _ := strings.Cut(revision, ".")
	index, _ = strconv.ParseUint(number, 10, 64) // 0 if the host has nothing yet
	return index, hash
}

func (s *service) known(host string) bool {
	_, known := state.Hosts.Object(s.node.View(), host)
	return known
}

type digestInput struct {
	Digest string `path:"digest" maxLength:"80"`
}

func (s *service) sendImage(ctx context.Context, f api.Fleet, in *digestInput, w http.ResponseWriter, r *http.Request) error {
	host, err := caller(ctx, f)
	if err != nil {
		return err
	}
	c := s.catalogs.Now()
	for _, p := range c.OnHost[host] {
		a, v := c.Apps[p.App], c.Volumes[p.App]
		isImage := !p.Front && p.Image.Digest == in.Digest && a != nil && c.Stopped[a.Account] == nil
		isArchive := v != nil && v.Place == p.ID && v.Loads() && v.Job.Archive.Digest == in.Digest
		isInput := slices.ContainsFunc(c.Execs[p.ID], func(e *state.Exec) bool { return e.Runs() && e.Input.Digest == in.Digest })
		isSeed := p.Merge != nil && p.Merge.Seed.Digest == in.Digest
		if isImage || isSeed || isArchive || isInput {
			file, err := s.images.Open(ctx, in.Digest)
			if err != nil {
				return api.Refuse(wire.CodeNotReady, "this node can't get the image now: %s", err)
			}
			defer file.Close()
			w.Header().Set("Content-Type", "application/octet-stream")
			http.ServeContent(w, r, "", time.Time{}, file)
			return nil
		}
	}
	return api.Refuse(wire.CodeNotFound, "this host runs no app with the image %s", api.Echo(in.Digest))
}

func (s *service) leave(ctx context.Context, f api.Fleet, _ *struct{}, w http.ResponseWriter, _ *http.Request) error {
	id, err := caller(ctx, f)
	if err != nil {
		return err
	}
	if err := s.sendAway(ctx, "host:"+id, id); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (s *service) departure(ctx context.Context, f api.Fleet, _ *struct{}, w http.ResponseWriter, _ *http.Request) error {
	id, err := caller(ctx, f)
	if err != nil {
		return err
	}
	return write(w, hostapi.Departure{WaitsFor: askDepartures(ctx, f, s.catalogs.Now())[id]})
}

// sendAway marks a host as leaving. The leader then has other hosts take over its apps.
func (s *service) sendAway(ctx context.Context, actor, id string) error {
	o, known := state.Hosts.Object(s.node.View(), id)
	if !known {
		return api.Refuse(wire.CodeNotFound, "there is no host %s", api.Echo(id))
	}
	h, _ := state.Hosts.Decode(o)
	if h.State != state.Ready {
		return nil
	}
	h.State, h.Leaving = state.Leaving, s.node.Now()
	_, err := s.node.Commit(ctx, actor, state.Hosts.Put(id, h, o))
	return problem(err)
}

// addressOf returns where a request comes from.
func addressOf(r *http.Request) netip.Addr {
	a, _ := netip.ParseAddrPort(r.RemoteAddr) // the zero value on a Unix socket
	return a.Addr().Unmap().WithZone("")
}

func write(w http.ResponseWriter, v any) error {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v) // an error means that the host has hung up
	return nil
}

// read decodes the body of a request. It ignores unknown fields, because owners upgrade their hosts before or after the fleet.
func read(r *http.Request, out any) error {
	body, err := io.ReadAll(r.Body)
	if p := api.BodyFault(err); p != nil {
		return p
	}
	if err := text.CheckJSONSize(body); err != nil {
		return api.Refuse(wire.CodeTooLarge, "the body is too large: %s", err)
	}
	if err = cmp.Or(err, json.Unmarshal(body, out)); err != nil {
		return api.Refuse(wire.CodeMalformedJSON, "the body is not what this route takes: %s", err)
	}
	return nil
}

// problem converts the error of a commit into one that the API returns.
func problem(err error) error {
	refused, ok := errors.AsType[*fsm.Error](err)
	switch {
	case err == nil:
		return nil
	case ok && refused.Code == fsm.CodeRevision:
		return api.Refuse(wire.CodeConflict, "something else has changed this at the same moment; try again")
	case ok:
		return api.Refusal(refused, nil)
	}
	return api.Refuse(wire.CodeNoQuorum, "the fleet can't write this now: %s", err)
}
