package customer

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/httpapi/wire"
)

const (
	// monthsOffered includes the present month. The last bill's period began at most two months before that.
	monthsOffered = 3
	// maxShares is the number of VMs that a chart names.
	maxShares = 10
)

// trafficSection shows the account's lines of the invoice by day.
type trafficSection struct {
	Periods []periodLink
	Charts  []chart
	Note    string
}

// periodLink selects the periods that begin in a month, or the present ones if Month is "".
type periodLink struct {
	Name, Month string
	Shown       bool
}

// chart describes one line of the invoice. It never says why traffic is missing, because the reasons name nodes.
type chart struct {
	Name, Summary, Zone string
	First, Last         string // dates
	Days                []chartDay
	Legend              [][2]string // a CSS class and a text
	Notes               []string
	VMs                 [][2]string // a name and an amount
}

// chartDay is a bar, and a row of the table below the chart.
type chartDay struct {
	Date, In, Out, Waived, Used string
	UsedHeight, WaivedHeight    int // in percent
	Gap                         bool
}

func (v *visit) addTraffic(ctx context.Context) {
	if !usage.Wanted(v.view) {
		return
	}
	section := &trafficSection{Periods: v.periodLinks()}
	shown := max(0, slices.IndexFunc(section.Periods, func(p periodLink) bool { return p.Month == v.month })) // a wrong month is ignored
	section.Periods[shown].Shown = true
	traffic := v.fleet.TrafficDays(ctx, v.account, section.Periods[shown].Month)
	if traffic == nil {
		return
	}
	if len(traffic.Lines) == 0 {
		section.Note = v.texts.Text("page_days_none")
	}
	slices.SortStableFunc(traffic.Lines, func(a, b wire.TrafficLine) int { return cmp.Compare(b.Used, a.Used) })
	for i := range traffic.Lines {
		if line := &traffic.Lines[i]; len(line.Days) == 0 {
			section.Note = v.texts.Text("page_days_more")
		} else {
			section.Charts = append(section.Charts, v.chartOf(line, v.titleOf(line, traffic.Lines)))
		}
	}
	v.out.Traffic = section
}

func (v *visit) periodLinks() []periodLink {
	links := []periodLink{{Name: v.texts.Text("page_days_present")}}
	year, month, _ := v.now.UTC().Date()
	for back := range time.Month(monthsOffered) {
		at := time.Date(year, month-back, 1, 0, 0, 0, 0, time.UTC)
		name := v.texts.Text("page_days_month", "year", at.Format("2006"), "month", at.Format("01"))
		links = append(links, periodLink{Name: name, Month: at.Format("2006-01")})
	}
	return links
}

// titleOf says whose traffic one of an account's lines has.
func (v *visit) titleOf(line *wire.TrafficLine, all []wire.TrafficLine) string {
	if line.VM != "" {
		return v.ownName(line.VM)
	}
	if line.Allowance == 0 && slices.ContainsFunc(all, func(l wire.TrafficLine) bool { return l.VM != "" }) {
		return v.texts.Text("page_days_shared")
	}
	return v.texts.Text("page_all_vms")
}

// ownName returns the last name that a VM had while it certainly was the customer's. The names on the invoice are not used: while the
// owner of a reused id is not confirmed, they can be those of another customer's VM.
func (v *visit) ownName(id string) string {
	if vm, known := v.view.VM(id); known && vm.ConfirmedOwner() == v.account {
		return nameOf(vm)
	}
	for _, p := range slices.Backward(v.history.Periods(id)) {
		if p.Owner == v.account && !p.Unconfirmed {
			return cmp.Or(p.Name, id)
		}
	}
	return v.texts.Text("page_days_former_vm")
}

func (v *visit) chartOf(line *wire.TrafficLine, title string) chart {
	size := v.texts.Size
	c := chart{Name: title, Zone: line.Zone, Days: v.chartDays(line.Days)}
	c.Legend = [][2]string{{"counted", v.texts.Text("page_days_counted")}}
	c.First, c.Last = c.Days[0].Date, c.Days[len(c.Days)-1].Date
	c.Summary = v.texts.Text("page_days_total", "start", v.stamp(line.Start), "end", v.stamp(minTime(line.End, v.now)),
		"used", size(line.Used))
	c.Summary += " " + v.texts.Text("page_days_"+line.Counts)
	note := func(applies bool, key string, values ...string) {
		if applies {
			c.Notes = append(c.Notes, v.texts.Text(key, values...))
		}
	}
	peak := slices.MaxFunc(line.Days, func(a, b wire.TrafficDay) int { return cmp.Compare(a.Used, b.Used) })
	waived := line.WaivedIn + line.WaivedOut
	note(peak.Used > 0, "page_days_peak", "date", v.date(peak.Day), "used", size(peak.Used))
	note(waived > 0, "page_days_waived", "waived", size(waived))
	note(len(line.Incomplete) > 0, "page_days_gap")
	note(line.Undated.Used > 0, "page_days_undated", "used", size(line.Undated.Used))
	note(line.Late.Used > 0, "page_days_late", "used", size(line.Late.Used))
	note(line.AlsoInAccount, "page_days_also")
	if waived > 0 {
		c.Legend = append(c.Legend, [2]string{"free", v.texts.Text("page_days_free")})
	}
	if len(line.Gaps) > 0 {
		c.Legend = append(c.Legend, [2]string{"gap", v.texts.Text("page_days_incomplete")})
	}
	if line.VM == "" {
		c.VMs = v.shares(line.VMs)
	}
	return c
}

func minTime(a, b time.Time) time.Time { return slices.MinFunc([]time.Time{a, b}, time.Time.Compare) }

func (v *visit) chartDays(days []wire.TrafficDay) (out []chartDay) {
	var top uint64
	for _, d := range days {
		top = max(top, d.Used+d.WaivedIn+d.WaivedOut)
	}
	height := func(bytes uint64) int {
		if bytes == 0 {
			return 0
		}
		return max(1, int(100*float64(bytes)/float64(top))) // a day with any traffic stays visible
	}
	for _, d := range days {
		waived := d.WaivedIn + d.WaivedOut
		out = append(out, chartDay{
			Date: v.date(d.Day), In: v.texts.Size(d.In), Out: v.texts.Size(d.Out), Waived: v.texts.Size(waived), Used: v.texts.Size(d.Used),
			UsedHeight: height(d.Used), WaivedHeight: height(waived), Gap: d.Gap,
		})
	}
	return out
}

// shares lists the VMs with the most traffic, and the total of the others.
func (v *visit) shares(vms []wire.TrafficShare) (out [][2]string) {
	var rest uint64
	for i, vm := range vms {
		if i < maxShares {
			out = append(out, [2]string{v.ownName(vm.VM), v.texts.Size(vm.Used)})
		} else {
			rest += vm.Used
		}
	}
	if more := len(vms) - maxShares; more > 0 {
		out = append(out, [2]string{v.texts.Text("page_more", "count", strconv.Itoa(more)), v.texts.Size(rest)})
	}
	return out
}

// date writes a date such as "2026-01-31" in the customer's language.
func (v *visit) date(iso string) string {
	year, rest, _ := strings.Cut(iso, "-")
	month, day, _ := strings.Cut(rest, "-")
	return v.texts.Text("page_date", "year", year, "month", month, "day", day)
}
