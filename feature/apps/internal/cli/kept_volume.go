package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/palisade/palisade/apphost/host"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/text"
)

type volumeLsCmd struct{}

func (*volumeLsCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, apitypes.KeptPath, nil, func(all *apitypes.KeptVolumeList) error {
		var rows [][]string
		for _, v := range all.Items {
			reason := "its app was stopped"
			if v.Replaced {
				reason = "replaced by a copy or an archive"
			}
			rows = append(rows, []string{v.ID, v.App, v.Account, keptFolders(&v), host.Size(v.Size).String(), keptUntil(&v), reason})
		}
		return t.PrintTable([]string{"ID", "APP", "ACCOUNT", "PATH", "SIZE", "KEPT UNTIL", "REASON"}, rows)
	})
}

func keptFolders(v *apitypes.KeptVolumeStatus) string {
	return strings.Join(append([]string{v.Path}, v.Folders...), " ")
}

func keptUntil(v *apitypes.KeptVolumeStatus) string {
	if v.Until.IsZero() {
		return "7 days after its app host is back"
	}
	return text.Time(v.Until)
}

type volumeRmCmd struct {
	ID string `arg:"" help:"As in: palisade app volume ls"`
}

func (c *volumeRmCmd) Run(ctx context.Context, t console.Terminal) error {
	return t.Send(ctx, http.MethodDelete, apitypes.KeptPath+"/"+url.PathEscape(c.ID), nil, nil)
}

// findKept returns the kept volume with this id, or the newest one of a stopped app with this name.
func findKept(ctx context.Context, t console.Terminal, name string) (*apitypes.KeptVolumeStatus, error) {
	var all apitypes.KeptVolumeList
	if err := t.Get(ctx, apitypes.KeptPath, nil, &all); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(all.Items, func(v apitypes.KeptVolumeStatus) bool { return v.ID == name }); i >= 0 {
		return &all.Items[i], nil
	}
	found := slices.DeleteFunc(all.Items, func(v apitypes.KeptVolumeStatus) bool { return v.App != name || v.Replaced })
	if len(found) == 0 {
		return nil, apitypes.ErrNoApp(name)
	}
	if slices.ContainsFunc(found, func(v apitypes.KeptVolumeStatus) bool { return v.Account != found[0].Account }) {
		return nil, fmt.Errorf(`several accounts had an app %s; give an id from "palisade app volume ls"`, name)
	}
	return &found[0], nil
}

// saveKeptOnNode is saveOnNode for a kept volume.
func saveKeptOnNode(ctx context.Context, t console.Terminal, name string) (path string, err error) {
	v, err := findKept(ctx, t, name)
	if err != nil {
		return "", err
	}
	path = apitypes.KeptPath + "/" + v.ID
	if err := t.Send(ctx, http.MethodPost, path+"/save", nil, nil); err != nil {
		return "", err
	}
	for loop.Sleep(ctx, askEvery) {
		switch v, err = findKept(ctx, t, v.ID); {
		case err != nil:
			return "", err
		case v.Saved:
			return path + "/saved", nil
		case v.Fault != "":
			return "", fmt.Errorf("the volume was not saved: %s", v.Fault)
		}
	}
	return "", ctx.Err()
}

// noteUnusedVolume says so if a stopped app has left a volume that the new one with its name has not got.
func noteUnusedVolume(ctx context.Context, t console.Terminal, app string) {
	if v, err := findKept(ctx, t, app); err == nil {
		t.Note("The app does not get the kept volume %s, which has other folders or another account.\n", v.ID)
	}
}
