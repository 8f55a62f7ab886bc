package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	askEvery     = 200 * time.Millisecond
	failingFor   = state.FailedAfter + 10*time.Second // time for retries, for another host, and to roll back an update
	secureFor    = 30 * time.Second                   // how long to wait for the first certificate
	linesOfFault = 10
)

// await waits until the requested version of an app serves, and no other one. Meanwhile it prints what it waits for, and at the end the
// app's addresses. With a limit of 0 it does not wait.
func await(ctx context.Context, t console.Terminal, asked *apitypes.AppStatus, limit time.Duration) error {
	if limit == 0 {
		return nil
	}
	name, end, shown := asked.Name, time.Now().Add(limit), map[string]bool{"": true}
	var failing, running time.Time
	for {
		var status apitypes.AppStatus
		if err := t.Get(ctx, appPath(name), nil, &status); err != nil {
			return err
		}
		since(&failing, status.State == "failed")
		since(&running, status.State == "running" && slices.Equal(status.Serving, []int{asked.Version}))
		switch {
		case status.Failed != nil && status.Failed.Version == asked.Version:
			return errors.New(failure(ctx, t, &status))
		case status.Version > asked.Version || status.Failed != nil && status.Failed.Version > asked.Version && asked.Failed == nil:
			return fmt.Errorf("version %d was replaced by another change of the app meanwhile; see palisade app show %s", asked.Version, name)
		case !running.IsZero() && (answersAtName(&status) || time.Since(running) > secureFor):
			return printRunning(t, asked, &status)
		case status.State == "blocked":
			return errors.New(status.Reason)
		case !failing.IsZero() && time.Since(failing) > failingFor:
			return fmt.Errorf("the app does not start: %s%s", status.Reason, lastLines(ctx, t, name, ""))
		case time.Now().After(end):
			return fmt.Errorf("the app does not answer after %s, and the fleet keeps trying: %s", limit,
				cmp.Or(status.Reason, "see palisade app show"))
		}
		for _, reason := range reasons(&status) {
			if !shown[reason] {
				shown[reason] = true
				t.Note("%s\n", reason)
			}
		}
		if !loop.Sleep(ctx, askEvery) {
			return ctx.Err()
		}
	}
}

// since sets begin to the time at which a condition became true, or to zero while it is false.
func since(begin *time.Time, condition bool) {
	if !condition {
		*begin = time.Time{}
	} else if begin.IsZero() {
		*begin = time.Now()
	}
}

// reasons returns what an app and the copies of its present version wait for.
func reasons(a *apitypes.AppStatus) []string {
	all := []string{a.Reason}
	for _, p := range a.Places {
		if p.State == string(hostapi.Fetching) {
			p.Reason = "its app host is downloading the image"
		}
		if p.Version == a.Version && p.Reason != "" && p.State != string(hostapi.Failed) {
			all = append(all, fmt.Sprintf("version %d: %s", p.Version, p.Reason))
		}
	}
	return all
}

// failure describes the version that has failed, with its last lines if it has run.
func failure(ctx context.Context, t console.Terminal, a *apitypes.AppStatus) string {
	if a.Failed.Place == "" {
		return apitypes.FailureText(a.Failed, a.Version)
	}
	return apitypes.FailureText(a.Failed, a.Version) + lastLines(ctx, t, a.Name, a.Failed.Place)
}

// answersAtName reports whether an app answers at its name below the fleet's domain. It is true for a fleet without a domain.
func answersAtName(a *apitypes.AppStatus) bool {
	return len(a.Domains) == 0 || a.Domains[0].State == "ready"
}

func printRunning(t console.Terminal, asked, status *apitypes.AppStatus) error {
	if t.JSON() {
		return t.PrintJSON(status)
	}
	if status.Reason != "" {
		t.Note("%s\n", status.Reason)
	}
	if len(status.Domains) > 0 && status.Domains[0].State != "ready" {
		t.Note("It does not answer at https://%s/ yet: %s\n", status.Domains[0].Name,
			cmp.Or(status.Domains[0].Reason, "its certificate was not issued yet"))
	}
	if status.Volume != nil {
		t.Note("Only the volume stays through updates: %q. Its copy: %s.\n", foldersOf(status), copyText(status))
		warnOfSpace(t, status)
	} else if !slices.ContainsFunc(asked.Warnings, func(w apitypes.AppWarning) bool { return w.Code == apitypes.WarnFilesLost }) {
		t.Note("What the app writes to its disk is lost with every change of the app, and when an app host leaves.\n")
	}
	if status.Worker {
		return nil
	}
	return t.PrintText(strings.Join(status.Addresses, "\n") + "\n")
}

// lastLines returns the last lines that an app has written, or one copy of it if place is set. It returns "" for callers who may not read
// them.
func lastLines(ctx context.Context, t console.Terminal, name, place string) string {
	var all apitypes.AppLines
	query := url.Values{"limit": {strconv.Itoa(linesOfFault)}}
	if place != "" {
		query.Set("place", place)
	}
	if t.Get(ctx, appPath(name)+"/logs", query, &all) != nil || len(all.Items) == 0 {
		return ""
	}
	lines := []string{"\nIt wrote:"}
	for _, l := range all.Items {
		lines = append(lines, l.Text)
	}
	return strings.Join(lines, "\n  ")
}
