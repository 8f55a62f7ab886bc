package syncstate

import (
	"slices"
	"strings"

	"github.com/palisade/palisade/internal/state/objects"
)

var (
	// kindRun has the objects that each write of a sync changes. Their revisions make syncs run one after the other.
	kindRun = objects.Declare(objects.Spec[Run]{Name: "sync"})
	// kindLines maps the ids of blocks to digests of their lines.
	kindLines = objects.Declare(objects.Spec[map[string]string]{Name: "sync-lines"})
	// kindDebtors has the debtors that the hourly limit has stopped.
	kindDebtors = objects.Declare(objects.Spec[debtorPart]{Name: "sync-debtors"})
	// kindService has no Owner: a service must outlive its VM, to remember that the next VM with that id is another one.
	kindService = objects.Declare(objects.Spec[Service]{Name: "billing-service", Limit: MaxServices})
	// liveServicesByClient finds the services of an account that billing still reports as active or suspended.
	liveServicesByClient = kindService.Index(func(_ string, s *Service) []string {
		if s.Client == "" || s.State == Ended || s.Missing {
			return nil
		}
		return []string{s.Client}
	})
	// servicesWithAddresses finds the services whose addresses may count.
	servicesWithAddresses = kindService.Index(func(_ string, s *Service) []string {
		if s.Addresses == "" || s.State == Ended {
			return nil
		}
		return []string{withAddresses}
	})
	// unboundServices finds the services without a VM, by the id of their sync.
	unboundServices = kindService.Index(func(id string, s *Service) []string {
		if s.VM != "" {
			return nil
		}
		return []string{strings.TrimSuffix(id, ":"+s.ID)}
	})
	// servicesByVM finds services by each VM that they have, had or name.
	servicesByVM = kindService.Index(func(_ string, s *Service) []string {
		return slices.DeleteFunc(slices.Compact([]string{s.Name, s.VM, s.PreviousVM}), func(vm string) bool { return vm == "" })
	})
)
