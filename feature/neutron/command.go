package neutron

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/neutron/internal/cloud"
	"github.com/palisade/palisade/internal/text"
)

type commands struct {
	Neutron neutronCmd `cmd:"" help:"Learn from OpenStack who holds which address."`
}

type neutronCmd struct {
	Show showCmd `cmd:"" default:"1" aliases:"status" help:"Show what is read from Neutron."`
	Set  setCmd  `cmd:"" help:"Store the credential with which the leader reads Neutron."`
	Rm   rmCmd   `cmd:"" aliases:"remove,delete" help:"Remove the credential, and the addresses that Neutron has assigned."`
}

type showCmd struct{}

func (*showCmd) Run(ctx context.Context, t feature.Terminal) error {
	return feature.Show(ctx, t, route, nil, func(s *neutronStatus) error {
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
	File    string   `arg:"" help:"A clouds.yaml. A secure.yaml beside it is read too."`
	Cloud   string   `env:"OS_CLOUD" placeholder:"NAME" help:"The cloud in the file, if it has several."`
	Network []string `placeholder:"UUID" help:"One of your own networks that not all projects may use. Can be repeated."`
}

func (c *setCmd) Run(ctx context.Context, t feature.Terminal) error {
	credential, err := cloud.FromFile(c.File, c.Cloud)
	if err != nil {
		return err
	}
	if err := t.Put(ctx, route, neutronRequest{Credential: *credential, Networks: c.Network}, nil); err != nil {
		return err
	}
	return new(showCmd).Run(ctx, t)
}

type rmCmd struct{}

func (*rmCmd) Run(ctx context.Context, t feature.Terminal) error {
	if err := t.Send(ctx, http.MethodDelete, route, nil, nil); err != nil {
		return err
	}
	t.Note("Neutron is no longer read. Declared addresses count again.\n")
	return nil
}
