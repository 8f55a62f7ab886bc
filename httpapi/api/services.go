package api

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/palisade/palisade/httpapi/wire"
)

// Services are things of one kind that accounts have besides VMs, such as apps. The feature must cut them off while their account is
// blocked. They appear in accounts, previews, syncs, the search and the time line.
type Services struct {
	// Kind names the services. It is also the kind of the objects that store them: one for each service, with the service's name as its
	// id.
	Kind string
	// Of returns the services of an account, or all if account is "". It must be quick.
	Of func(account string) []wire.AccountService
	// Running returns the names of those services of an account that work now.
	Running func(ctx context.Context, account string) []string
	// Change describes a change of a service's object. before and after are the object's data, "" if it does not exist. The event is "" if
	// the change does not belong in the time line.
	Change func(before, after string) (event ServiceEvent, account string)
}

// ServiceEvent is what has happened to a service.
type ServiceEvent string

// The events of services.
const (
	ServiceBegan        ServiceEvent = "began"
	ServiceChanged      ServiceEvent = "changed"
	ServiceChangeFailed ServiceEvent = "change_failed"
	ServiceTransferred  ServiceEvent = "transferred"
	ServiceEnded        ServiceEvent = "ended"
)

// Services returns the kinds of services that the features of this build have.
func (f Fleet) Services() []*Services { return f.s.Opts.Services }

// ServicesOf returns the services of an account, ordered by kind and name.
func (f Fleet) ServicesOf(account string) []wire.AccountService { return f.s.ServicesOf(account) }

// ServicesOf returns the services of an account, ordered by kind and name.
func (s *Shared) ServicesOf(account string) []wire.AccountService {
	if account == "" {
		return nil
	}
	return listServices(s.Opts.Services, account)
}

// AllServices returns the services of all accounts, ordered by kind and name.
func (s *Shared) AllServices() []wire.AccountService { return listServices(s.Opts.Services, "") }

// listServices is ServicesOf, but returns all services for the account "".
func listServices(kinds []*Services, account string) (all []wire.AccountService) {
	for _, kind := range kinds {
		all = append(all, kind.Of(account)...)
	}
	slices.SortFunc(all, func(a, b wire.AccountService) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return all
}

// ContainsFold reports whether s has the text, which must be in lower case, regardless of the case of s.
func ContainsFold(s, text string) bool { return strings.Contains(strings.ToLower(s), text) }
