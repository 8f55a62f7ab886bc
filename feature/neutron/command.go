package neutron

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"github.com/palisade/palisade/agent/kit/edit"
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/neutron/internal/cloud"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type commands struct {
	Neutron neutronCmd `cmd:"" help:"Learn from OpenStack who holds which address."`
}

type neutronCmd struct {
	Show showCmd `cmd:"" default:"1" aliases:"status" help:"Show what is read from Neutron."`
	Set  setCmd  `cmd:"" help:"Store the credential with which the leader reads Neutron."`
	Edit setCmd  `cmd:"" edits:"set" help:"Change only the credential, or only the networks."`
	Rm   rmCmd   `cmd:"" aliases:"remove,delete" help:"Remove the credential, and the addresses that Neutron has assigned."`
}

type showCmd struct{}

func (*showCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, route, nil, func(s *neutronStatus) error {
		if !s.Connected {
			return t.PrintText("Neutron is not read; to begin: palisade neutron set clouds.yaml\n")
		}
		read := "not yet"
		if !s.ReadAt.IsZero() {
			read = text.Time(s.ReadAt)
		}
		prefixes := cmp.Or(text.FirstFew(s.Prefixes, 20, ", "), "none")
		err := t.PrintText(fmt.Sprintf("keystone   %s\nlast read  %s\nprefixes   %s\nholders    VMs: %d, accounts: %d\n",
			s.AuthURL, read, prefixes, s.VMs, s.Accounts))
		if s.Error != "" {
			return fmt.Errorf("the credential is stored, but Neutron can't be read: %s", s.Error)
		}
		return err
	})
}

type setCmd struct {
	File    string   `arg:"" edit:"auth_url,credential" help:"A clouds.yaml. A secure.yaml beside it is read too."`
	Cloud   string   `env:"OS_CLOUD" placeholder:"NAME" edit:"-" help:"The cloud in the file, if it has several."`
	Network []string `placeholder:"UUID" sets:"networks" help:"One of your own networks that not all projects may use. Can be repeated."`
}

// options are the values that set and edit compare.
type options struct {
	AuthURL    string   `json:"auth_url"`
	Credential string   `json:"credential"` // the name of the file with a new credential, or feature.Hidden for the stored one
	Networks   []string `json:"networks"`
}

func (s *neutronStatus) options() options {
	return options{AuthURL: s.AuthURL, Credential: feature.Hidden, Networks: s.Networks}
}

func (c *setCmd) Run(ctx context.Context, t console.Terminal) (err error) {
	var credential *cloud.Credential
	request := options{Credential: c.File, Networks: c.Network}
	if c.File != "" || !edit.Partial(t) {
		if credential, err = cloud.FromFile(c.File, c.Cloud); err != nil {
			return err
		}
		request.AuthURL = credential.AuthURL
	}
	err = edit.Save(ctx, t, edit.Object[options]{
		Name: "the connection to Neutron",
		Read: func() (*edit.Stored[options], error) {
			var s neutronStatus
			if err := t.Get(ctx, route, nil, &s); err != nil || !s.Connected {
				return nil, err
			}
			return &edit.Stored[options]{Value: s.options(), Revision: s.Revision}, nil
		},
		Write: func(o options, revision uint64) (options, error) {
			path, body := networksRoute, any(neutronNetworks{Networks: o.Networks})
			if credential != nil {
				path, body = route, neutronRequest{Credential: *credential, Networks: o.Networks}
			}
			var s neutronStatus
			err := edit.Put(ctx, t, path, revision, body, &s)
			return s.options(), err
		},
	}, request)
	if err != nil {
		return err
	}
	return new(showCmd).Run(ctx, t)
}

type rmCmd struct{}

func (*rmCmd) Run(ctx context.Context, t console.Terminal) error {
	if err := t.Send(ctx, http.MethodDelete, route, nil, nil); err != nil {
		return err
	}
	t.Note("Neutron is no longer read. Declared addresses count again.\n")
	return nil
}
