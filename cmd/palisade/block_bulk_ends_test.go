package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/apitest"
)

func TestBulkUsesOrRefusesTheEndsInAFile(t *testing.T) {
	f := apitest.New(t)
	socket, _ := listen(t, f)
	file, end := filepath.Join(t.TempDir(), "bans"), time.Now().Add(72*time.Hour)
	expand := strings.NewReplacer("@", "203.0.113.", "DATE", end.Format(time.RFC3339), "SLASHED", end.Format("01/02/2006"),
		"MAIL", "abuse@example.com", "UNIX", strconv.FormatInt(end.Unix(), 10))
	const unclear = "may say when"
	for i, c := range []struct{ content, flags, hours, refused string }{
		{content: "ip,duration\n@1,2h\n@2,never\n@3,1 week\n@4,\n", hours: "2 never 168 never"},
		{content: "Bans\r\n\r\nnote;ip;Expires At\r\n\"a\r\nb\";@1;DATE\r\nc;@2;1h\r\n", hours: "72 1"},
		{content: "# ip\tuntil\n@1\tDATE\n", hours: "72"},
		{content: "ip,duration\n@1,1h\n@1,3h\n@1,2h\n", hours: "3"},
		{content: "start,end,duration\n@0,@127,1h\n", hours: "1"},
		{content: "ip,duration\n@1,2h\n", flags: "--for 5h", hours: "5"},
		{content: "ip,duration\n@1,2h\n", flags: "--no-end", hours: "never"},
		{content: "@1,2h\n", flags: "--end-column 2", hours: "2"},
		{content: "ip,duration\n@1,soon\n@2,2h\n", flags: "--skip-invalid", hours: "2"},
		{content: "ip,sender,last_seen,date,hits\n@1,x,DATE,2020-01-05,700\n", hours: "never"},
		{content: "; a feed\n; Expires: DATE\n@1 ; S1\n", hours: "never"},
		{content: "create s hash:ip timeout 0\nadd s @1 timeout 0\n", hours: "never"},
		{content: `[{"ip":"@1","expires":null}]`, hours: "never"},
		{content: `[{"ip":"@1","expires":0,"expired":false}]`, hours: "never"},
		{content: "ip,expires\n@1,0\n@2,1h\n@3,-1\n@4,2h\n@5,0000-00-00 00:00:00\n", hours: "never 1 never 2 never"},
		{content: "ip,to,days_seen,unblock_url,ttl\n@1,MAIL,30,https://example.com/1,never\n", hours: "never"},
		{content: "# SSH attackers, last 30 days\n@1,ssh\n", hours: "never"},
		{content: "create s hash:ip comment\nadd s @1 comment \"login timeout 5 times\"\n", hours: "never"},

		{content: "ip,duration,packets\n@1,45s,9000\n", refused: unclear},
		{content: "ip,duration\n@1,2h\n@2,3600\n", refused: `line 3: "3600" is not a valid end`},
		{content: "ip,duration\n@1,soon\n", refused: "leaves such lines out\n"},
		{content: "ip,duration\n@1,2h\nweb,2h\n", refused: "block add takes several VMs"},
		{content: "ip,duration\n@1,01:00:00\n", refused: "not a valid end"},
		{content: "ip,duration\n@1,2h\n@2\n", refused: "is missing"},
		{content: "ip,until\n@1,2020-01-05\n", refused: "line 2: "},
		{content: "@1\n", flags: "--end-column 2", refused: "needs a table"},
		{content: "ip,duration,until\n@1,2h,DATE\n", refused: unclear},
		{content: "ip,ttl\n@1,3600\n@2,0\n", refused: "durations with a unit"},
		{content: "ip,ttl,until\n@1,3600,DATE\n", refused: "--end-column 3"},
		{content: "ip,banTime\n@1,3600\n", refused: unclear},
		{content: "адрес;срок\n@1;700\n", refused: unclear},
		{content: "ip,bis\n@1,\n@2,SLASHED\n", refused: unclear},
		{content: "@1,7d\n", refused: unclear},
		{content: "@1|UNIX\n", refused: unclear},
		{content: "@1 ; 3 months\n", refused: unclear},
		{content: `{"ip":"@1","ttl":3600}`, refused: unclear},
		{content: `[{"ip":"@1","x":"DATE"}]`, refused: unclear},
		{content: "create s hash:ip\nadd s @1 timeout 600\n", refused: unclear},
		{content: "/ip firewall address-list\nadd address=@1 list=s timeout=00:10:00\n", refused: unclear},
	} {
		if err := os.WriteFile(file, []byte(expand.Replace(c.content)), 0o600); err != nil {
			t.Fatal(err)
		}
		reason := fmt.Sprint("r", i)
		refused := command(t, append([]string{"--socket", socket, "block", "bulk", file, "--reason", reason}, strings.Fields(c.flags)...)...)
		var hours []string
		for b := range f.View().Blocks("") {
			switch {
			case b.Reason != reason:
			case b.EndsAt.IsZero():
				hours = append(hours, "never")
			default:
				hours = append(hours, fmt.Sprintf("%.0f", b.EndsAt.Sub(b.Since()).Hours()))
			}
		}
		if strings.Join(hours, " ") != c.hours || !strings.Contains(refused, c.refused) || c.refused == "" && refused != "" {
			t.Errorf("%q %s: ends after %v hours, refused %q; want %q, refused %q", c.content, c.flags, hours, refused, c.hours, c.refused)
		}
	}
}
