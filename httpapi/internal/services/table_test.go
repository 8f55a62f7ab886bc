package services

import (
	"fmt"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/util/text/table"
)

func parseText(text string) (*Table, error) {
	t := table.Read(text, func(string) bool { return false })
	t.TakeHeader()
	return ParseTable(t, false)
}

func TestRowsOfATable(t *testing.T) {
	const header, tabs = "service,account,vm,state,addresses\n", "service\tname\tvm\tstate\taddresses\n"
	for _, c := range []struct {
		name, text string
		want       string // the services, with the beginning of the problem for a refused one
		unread     int
	}{
		{"plain", header + "1,ann,a,active,x\n", "1/ann/a/active[x]", 0},
		{"any order and spelling", "VM ID,Status,ips,Service-ID,client_id\na,ACTIVE,x,1,ann\n", "1/ann/a/active[x]", 0},
		{"exact names come first", "service,client,account,vm,status,state\n1,Ann Lee,ann,a,on,active\n", "1/ann/a/active", 0},
		{"also if others differ", "service,account,userid,vm,status,state\n1,7,8,a,Active,Suspended\n", "1/7/a/suspended", 0},
		{"guesses that agree", "service,client_id,userid,customer,vm,domainstatus,status,suspended\n1,7,7,Ann,a,Terminated,ended,0\n",
			"1/7/a/ended", 0},
		{"a name like a state", "service,vm,status,name\n1,a,active,Suspended\n2,b,active,Bob\n", "1//a/active 2//b/active", 0},
		{"no column keeps the addresses", "service,vm,state\n1,a,active\n", "1//a/active", 0},
		{"empty cells and NULL", header + "1,,,active,\n2,NULL,\\N,active,NULL\n", "1///active[] 2///active[]", 0},
		{"separators of addresses", header + "1,ann,a,active,\"p q,r;s|t\nu\"\n", "1/ann/a/active[p q r s t u]", 0},
		{"ranges", header + "1,ann,a,active,192.0.2.7 - 192.0.2.9 2001:db8::a–2001:db8::b\n",
			"1/ann/a/active[192.0.2.7 192.0.2.8/31 2001:db8::a/127]", 0},
		{"doubtful ranges", header + "1,ann,a,active,192.0.2.7 - 192.0.3.9;192.0.2.9 - 192.0.2.7;192.0.2.7 - 9\n",
			"1/ann/a/active[192.0.2.7-192.0.3.9 192.0.2.9-192.0.2.7 192.0.2.7-9]", 0},
		{"dashes that make no range", tabs + "1\tAnn\ta\tactive\t192.0.2.7\\n- 192.0.2.9 - extra\n",
			"1//a/active[192.0.2.7 - 192.0.2.9 - extra]", 0},
		{"escapes of mysql", tabs + "1\tAnn\ta\tactive\tx\\r\\ny\\tz\n", "1//a/active[x y z]", 0},
		{"arrays", tabs + "1\tAnn\ta\tactive\t{x,NULL}\n2\tBob\tb\tactive\t[\"y\", \"z\"]\n", "1//a/active[x] 2//b/active[y z]", 0},
		{"commas without quotation marks", header + "1,ann,a,active,x,y\n", "1/ann/a/active[x y]", 0},
		{"a surplus after the addresses", "service,addresses,vm,state,name\n1,x,a,active,Lee, Ann\n", "1//a/active[x]", 0},
		{"no last cell", header + "1,ann,a,active\n", "1/ann/a/active", 0},
		{"a row for each address", header + "1,ann,a,active,x\n1,ann,a,Active,y\n", "1/ann/a/active[x y]", 0},
		{"empty rows and a repeated header", header + ",,,,\n" + header + "1,ann,a,active,\n", "1/ann/a/active[]", 0},
		{"quotation marks in names", tabs + "1\t\"Ann\ta\tactive\t\n2\tBob\"\tb\tactive\t\n", "1//a/active[] 2//b/active[]", 0},
		{"a line break among tabs", tabs + "1\tAnn\ta\tactive\t\"x\ny\"\n", "1//a/active[x y]", 0},
		{"comments", "name,service,vm,state\n#1 Hosting,1,a,active\n# Bob,2,b,active\n#a note, too\n#\n", "1//a/active", 0},
		{"states", "service,vm,state\n1,a,Terminated\n2,a,Cancelled\n3,a,Pending\n4,a,in_review\n5,a,failed_renew\n6,a,unmanaged\n",
			"1//a/ended 2//a/ended 5//a/active 6///unmanaged", 0},

		{"an unknown state", header + "1,ann,a,Overdue,\n", `1: line 2 has the unknown state "Overdue"`, 0},
		{"no state", header + "1,ann,a,NULL,\n", `1: line 2 has the unknown state ""`, 0},
		{"a wrong id", header + "1.7E+11,ann,a,active,\n,bob,b,pending,\n", ": the service in line 2", 2},
		{"a shifted state", header + "1,Lee, Ann,a,active,\n", "1: the header has 5 cells, and line 2 has 6", 2},
		{"a shift after the state, of the VM", "service,state,name,vm\n1,active,Lee, Ann,a\n", "1: the header has 4 cells, and line 2 has 5", 2},
		{"of the account", "service,vm,state,name,account\n1,a,active,Lee, Ann,ann\n", "1: the header has 5 cells, and line 2 has 6", 2},
		{"of the id", "vm,state,name,service\na,active,Lee, Ann,1\n", "Ann: the header has 4 cells, and line 2 has 5", 2},
		{"a failed formula for the id", header + "#N/A,ann,a,active,\n2,bob,b,active,\n", ": the service in line 2", 2},
		{"for the account", header + "1,#REF!,a,active,\n", "1: the account in line 2", 0},
		{"an account in a code page", header + "1,\xfc,a,active,\n", "1: line 2 is not UTF-8", 0},
		{"a VM in a code page", header + "1,ann,\xfc,active,\n", "1: line 2 is not UTF-8", 0},
		{"a stray byte after the state", header + "1,ann,a,active\xa0,\n", "1: line 2 is not UTF-8", 0},
		{"after the id", header + "1\xa0,ann,a,active,\n", ": line 2 is not UTF-8", 2},
		{"in an unused column", tabs + "1\tM\xfcller\ta\tactive\t\n", "1//a/active[]", 0},
		{"a long VM", header + "1,ann," + strings.Repeat("a", 300) + ",active,\n", "1: its VM", 0},
		{"two states", header + "1,ann,a,active,\n1,ann,a,suspended,\n", "1: line 3 lists it again", 0},
		{"two VMs", header + "1,ann,a,active,\n1,ann,b,active,\n", "1: line 3 lists it again", 0},
		{"two accounts", header + "1,ann,a,pending,\n1,bob,a,pending,\n", "1: line 3 lists it again", 0},
		{"a wrong first row", header + "1,ann,a,paid,\n1,ann,a,active,\n", "1: line 2 has the unknown", 0},
		{"a wrong second row", header + "1,ann,a,active,\n1,ann,a,paid,\n", "1: line 3 has the unknown", 0},
	} {
		parsed, err := parseText(c.text)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		var all []string
		for _, s := range parsed.Services {
			text := strings.Join([]string{s.ID, s.Client, s.VM, s.State}, "/")
			switch {
			case s.invalid != "":
				text = s.ID + ": " + s.invalid
			case s.Addresses != nil:
				text += fmt.Sprint(s.Addresses)
			}
			all = append(all, text)
		}
		got := strings.Join(all, " ")
		if strings.Contains(c.want, ": ") {
			got = got[:min(len(got), len(c.want))]
		}
		if got != c.want || parsed.unreadLine != c.unread {
			t.Errorf("%s: %s, with line %d unread; want %s, %d", c.name, all, parsed.unreadLine, c.want, c.unread)
		}
	}
}

func TestRefusedTables(t *testing.T) {
	var tooMany strings.Builder
	for i := range MaxPerReport + 1 {
		fmt.Fprintln(&tooMany, i, ",a,active")
	}
	for text, want := range map[string]string{
		"id,vm,state\n1,a,active\n":                   `no column is called service; the table has column 1 "id"`,
		"service,server,state\n1,a,active\n":          "no column is called vm",
		"service,vm\n1,a\n":                           "no column is called state",
		"Service,Service ID,vm,state\nS,1,a,active\n": `"Service" and "Service ID" could both be the service`,
		"service,account,vm,domainstatus,status\n1,7,a,Active,Active\n2,8,b,Suspended,Active\n": `"status" and "domainstatus" could ` +
			`both be the state, and line 3 has "Active" and "Suspended"`,
		"service,vm,status,billing\n1,a,Active,Suspended\n":          `"status" and "billing"`,
		"service,vm,status,suspended\n1,a,Active,1\n":                `"status" and "suspended"`,
		"service,vm,state,client,userid\n1,a,active,Ann,7\n":         `"client" and "userid" could both be the account`,
		"service,vm,state,account_id,client_id\n1,a,active,1,7\n":    `"account_id" and "client_id"`,
		"service,vm,state,ip_addresses,ips\n1,a,active,,192.0.2.7\n": `"ip_addresses" and "ips"`,
		"service,vm,state\n":                    "has no services",
		"service,vm,state\n1,a,pending\n":       "has no services",
		"service,vm,state\n" + tooMany.String(): "more than 100000",
	} {
		if _, err := parseText(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.50q: %v, want %s", text, err, want)
		}
	}
}
