package customer

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
)

const (
	// shownFor is how long an incident stays on the page after its end.
	shownFor = 30 * 24 * time.Hour
	// sayPause is how long a customer has to wait before pressing the same "I have fixed it" button again.
	sayPause = time.Hour
)

// addIncidents lists the account's incidents, the newest first. It returns the blocks that policies have made for them.
func (v *visit) addIncidents() (byPolicy map[string]bool) {
	byPolicy = map[string]bool{}
	owner, _ := json.Marshal(v.account) // a string can always be encoded
	for _, o := range slices.Backward(slices.Collect(v.view.Objects(incident.Object))) {
		if !strings.Contains(o.Data, string(owner)) { // decoding the incidents of all accounts would be slow
			continue
		}
		i, _ := feature.ReadObject[incident.Incident](o)
		if i.Owner != v.account || !i.ForCustomer() || incident.IsQuota(i.Kind) || i.Ended != nil && v.now.Sub(*i.Ended) > shownFor {
			continue
		}
		answer, _ := feature.GetObject[customers.Answer](v.view, feature.ObjectAnswer, o.ID)
		c, held := v.incidentCard(o, &i), false
		for _, id := range answer.Blocks {
			b, known := v.view.Block(id)
			byPolicy[id], held = true, held || known && !b.State.Over()
		}
		if vm, known := v.view.VM(i.VM); known && vm.Owner == v.account && incident.KindOf(i.Kind).FromVM && (i.Ended == nil || held) {
			v.addAnswer(&c, customers.Fixed{Incident: o.ID, VM: i.VM, Kind: i.Kind}, &answer)
		}
		if v.out.Incidents = append(v.out.Incidents, c); len(v.out.Incidents) == maxListed {
			break
		}
	}
	return byPolicy
}

func (v *visit) incidentCard(o *fsm.Object, i *incident.Incident) card {
	c := card{Title: i.Whom() + ": " + cmp.Or(v.words["kind "+i.Kind], i.Kind)}
	c.add(v.words["began"], stamp(i.Began))
	if i.Ended != nil {
		c.add(v.words["ended"], stamp(*i.Ended))
	}
	measured := strconv.FormatFloat(i.Peak, 'f', 0, 64) + " " + v.words["unit "+i.Kind]
	switch {
	case i.Case == nil:
		c.add(v.words["measured"], measured)
	case i.Case.Check == incident.Confirmed && i.Peak > 0:
		c.add(v.words["measured"], v.words.fill("window", "count", measured, "end", stamp(i.Case.To)))
	default:
		c.add(v.words["reported"], stamp(i.Case.From.Add(i.Case.To.Sub(i.Case.From)/2)))
	}
	// Addresses are left out: they may be those of the reporter, or of another customer.
	if seen, known := incident.Packets(o); known {
		var ports []string
		for _, p := range seen.ToPorts {
			ports = append(ports, p.Of+" ("+strconv.Itoa(p.Percent)+" %)")
		}
		c.add(v.words["ports"], strings.Join(ports, ", "))
	}
	return c
}

// addAnswer says what the customer has to do about abuse by his VM, and what follows.
func (v *visit) addAnswer(c *card, fixed customers.Fixed, answer *customers.Answer) {
	c.add(v.words["do"], cmp.Or(v.words["do "+strings.TrimPrefix(fixed.Kind, incident.Reported)], v.words["do abuse"]))
	live := (answer.State == "acting" || answer.State == "over") && !v.view.WatchOnly()
	if live && answer.OnTrial {
		c.Hint = v.words["on trial"]
		return
	}
	if live && answer.Deadline.After(v.now) {
		c.add(v.words["deadline"], v.words.fill("unless", "time", stamp(answer.Deadline)))
	}
	switch {
	case !live || answer.TrialFrom.IsZero():
		v.offer(c, fixed, v.words["tells"], false)
	case answer.TrialFrom.After(v.now):
		c.add(v.words["trial"], v.words.fill("next trial", "time", stamp(answer.TrialFrom)))
		v.offer(c, fixed, v.words["tells"], false)
	default:
		said, _ := feature.GetObject[customers.Fixed](v.view, customers.KindFixed, fixed.Incident)
		v.offer(c, fixed, v.words["lifts"], said.At.Before(answer.TrialFrom))
	}
}

// offer gives a card the button "I have fixed it", unless the customer has just pressed it and it would do nothing new.
func (v *visit) offer(c *card, fixed customers.Fixed, hint string, isNew bool) {
	id := fixed.Incident + fixed.Block
	if said, known := feature.GetObject[customers.Fixed](v.view, customers.KindFixed, id); known && v.now.Sub(said.At) < sayPause && !isNew {
		c.Hint = v.words.fill("told", "time", stamp(said.At))
		return
	}
	fixed.Account = v.account
	c.Fixed, c.Hint, v.out.offers = id, hint, append(v.out.offers, fixed)
}
