package profiles

import (
	"fmt"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/texttest"
)

// imported returns "ACCOUNT/NAME/EMAIL/LANGUAGE" for each account of a file, followed by what was skipped; or the error.
func imported(c importCmd, content string) string {
	file, err := c.read(strings.NewReader(content))
	if err != nil {
		return "error: " + err.Error()
	}
	var lines []string
	for _, change := range file.changes {
		cells := []string{change.Account}
		for _, f := range change.fields() {
			cell := ""
			if *f.value != nil {
				cell = **f.value
			}
			cells = append(cells, cell)
		}
		lines = append(lines, strings.Join(cells, "/"))
	}
	return strings.Join(append(lines, file.unusable...), "\n")
}

func TestExportsImportAsTheyAre(t *testing.T) {
	for source, c := range map[string]struct {
		flags      importCmd
		file, want string
	}{
		"FOSSBilling": {
			flags: importCmd{AccountPrefix: "f-"},
			file: "id,email,status,first_name,last_name,phone_cc,company,company_vat,state,currency\n" +
				"1,a@example.net,active,Client,Null,'+49,,,,EUR\n2,b@example.net,active,Client,Two,,\"'@home &amp; co\",,,EUR\n",
			want: "f-1/Client Null/a@example.net/\nf-2/@home &amp; co/b@example.net/",
		},
		"WHMCS's report": {
			file: "Clients\nID,First Name,Last Name,Company Name,Email,Client Group ID\n" +
				"1,Client,One,\"\"Best\"\" Hosting,a@example.net,0\n2,Client,Two,\"Shop, \"\"Inc.\"\"\",b@example.net,0\n",
			want: "1/\"Best\" Hosting/a@example.net/\n2/Shop, \"Inc.\"/b@example.net/",
		},
		"mysql -B of WHMCS": {
			file: "id\tfirstname\tlastname\tcompanyname\temail\tnotes\tlanguage\n" +
				"1\tA\tB\t&quot;R&amp;D&quot; &copy\to&#039;b@example.net\t\"open\tgerman\n" +
				"2\tClient\\tNo.\tTwo\tNULL\tb@example.net\tone\\ntwo\"\t\\N\n3\tC\tD\t\"Ромашка\" ООО \\\\ 1\t\tNULL\t\n",
			want: "1/\"R&D\" &copy/o'b@example.net/de\n2/Client No. Two/b@example.net/\n3/\"Ромашка\" ООО \\ 1//",
		},
		"only last names of WHMCS": {file: "id,lastname\n1,A &amp; B", want: "1/A & B//"},
		"only companies of WHMCS":  {file: "id,companyname\n1,A &amp; B", want: "1/A & B//"},
		"mysql -B with CR LF in a note": {
			file: "id\tname\tnotes\n1\t\"A\tone\r\\ntwo\n2\tB\"\t\n", want: "1/\"A//\n2/B\"//",
		},
		"mysql's frame": {
			file: "+----+------+\n| id | name |\n+----+------+\n|  1 | Shop |\n+----+------+\n1 row in set (0.001 sec)\n", want: "1/Shop//",
		},
		"German Excel": {
			flags: importCmd{Encoding: "windows-1252"},
			file: "Kundenliste;;;;;\r\nStand: 03.01.2027;;;;;\r\n;;;;;\r\nKunden-Nr.;Firma;Vorname;Name;E-Mail-Adresse;Sprache\r\n" +
				"1;;Kunde;F\xfcnf;a@example.net;Englisch\r\n2;\"B\xfccher; Hefte\";Kunde;Zwei;;Deutsch\r\nSumme;;;;;\r\n",
			want: "1/Kunde Fünf/a@example.net/en\n2/Bücher; Hefte//de",
		},
		"Russian Excel": {
			file: "Список клиентов;;;;\nКод клиента;Фамилия;Имя;Эл. почта;Язык\n1;Первый;Клиент;a@example.net;Английский\n",
			want: "1/Клиент Первый/a@example.net/en",
		},
		"Cyrillic code page": {flags: importCmd{Encoding: "cp1251"}, file: "ID;\xd4\xc8\xce\n1;\xdf", want: "1/Я//"},
		"MS-DOS":             {flags: importCmd{Encoding: "cp850"}, file: "ID;Name\n1;\x81", want: "1/ü//"},
		"needless encoding":  {flags: importCmd{Encoding: "cp1251"}, file: "id,name\n1,A", want: "1/A//"},
		"a mark overrides":   {flags: importCmd{Encoding: "cp1251"}, file: "\ufeffid,name\n1,Я", want: "1/Я//"},
		"named UTF-16": {flags: importCmd{Encoding: "utf-16le"},
			file: "i\x00d\x00,\x00n\x00a\x00m\x00e\x00\n\x001\x00,\x00/\x04", want: "1/Я//"},
		"Excel's tabs":       {file: "id\tname\n1\t\"\"\"A\"\" B\"\n2\tC\\D\\north\n", want: "1/\"A\" B//\n2/C\\D\\north//"},
		"line break in tabs": {file: "id\tname\n1\t\"A\nB\"\n2\tC\n", want: "1/A B//\n2/C//"},
		"hash in a name":     {file: "name,id\n#1 Hosting,1\n# a comment\n", want: "1/#1 Hosting//"},
		"control characters": {file: "account, name\n42, \"Shop\u202e\n\"", want: "42/Shop//"},
		"a full name":        {file: "id,first_name,name\n1,A,A B", want: "1/A B//"},
		"all German names":   {file: "id,Vorname,Nachname,Name\n1,A,B,C", want: "1/C//"},
		"German full name":   {file: "id,Vorname,Kundenname\n1,A,A B", want: "1/A B//"},
		"files joined":       {file: "id,name\n1,A\n\ufeffid,name\n2,B", want: "1/A//\n2/B//"},
		"own names win":      {file: "mail,id,account,email,userid\nx,1,2,a@example.net,3", want: "2//a@example.net/"},
		"chosen columns": {
			flags: importCmd{Column: map[string]string{"account": "id", "name": "Kunde"}},
			file:  "account,id,vm,Kunde,name\n1,2,3,A,B", want: "2/A//",
		},
		"a chosen account has no rival": {
			flags: importCmd{Column: map[string]string{"account": "client_id"}}, file: "id,client_id,name\n1,2,A", want: "2/A//",
		},
		"services": {
			file: "id,service,account,vm,state,email,name,addresses\n7,101,42,web,active,a@example.net,,192.0.2.1\n" +
				"8,102,42,db,ended,a@EXAMPLE.net,Shop\n#9,103,43,old,ended,b@example.net,,\n10,104,,spare,active,,,\n",
			want: "42/Shop/a@example.net/",
		},
		"services of clients": {file: "ID,VM ID,Client,Name\n7,web,42,Shop", want: "42/Shop//"},
		"skipping": {
			flags: importCmd{SkipInvalid: true},
			file: "id,name,email,language\n1,A,nobody,elvish\n2,B,b@example.net,de\n2,B,c@example.net,\n2,B,b@example.net,\n" +
				"3,Shop, Inc.,,\n4,D,d@example.net,\n4,D,d,\n4,D,d@example.net,\n",
			want: fmt.Sprintf("1/A//\n2/B//de\n4/D//\nline 2: %v (account 1)\nline 2: %v (account 1)\n", errEmail, errLanguage) +
				"line 4: email: differs from line 3 (account 2)\nline 6: the header has 4 cells, and this row has 5\n" +
				fmt.Sprintf("line 8: %v (account 4)\nline 9: email: differs from line 8 (account 4)", errEmail),
		},
	} {
		if got := imported(c.flags, c.file); got != c.want {
			t.Errorf("%s gives\n%s\nwant\n%s", source, got, c.want)
		}
	}
}

func TestFurtherTitlesDoNotChangeWhatPlainOnesMean(t *testing.T) {
	for file, want := range map[string]string{
		"account,name,company,email\n1,A,Shop,\n2,,Shop,b@example.net": "1/A//\n2//b@example.net/",
		"id,name,surname,nachname,first_name\n1,,B,C,D\n2,A,,,":        "2/A//",
		"id,client_id,name\n1,1,A\n2,NULL,B":                           "1/A//\n2/B//",
		"id,client,email\n1,Ann Lee,a@example.net":                     "1//a@example.net/",
		"id,mail,email_address\n1,yes,a@example.net":                   "1//a@example.net/",
		"id,name,service\n1,A,Cloud":                                   "1/A//",
		"id,name,\"Notes\nof staff\"\n1,A,":                            "1/A//",
		"id,service,client_id,name\n1,Cloud,2,A":                       "2/A//",
		"id,Firma,Vorname,Name\n1,Shop,A,B\n2,,A,B":                    "1/Shop//\n2/A B//",
		"Kundennummer,Firma,Name\n1,Shop,A":                            "1/Shop//",
		"id,company,full_name\n1,Shop,A":                               "1/Shop//",
	} {
		if got := imported(importCmd{}, file); got != want {
			t.Errorf("%q gives %q, want %q", file, got, want)
		}
	}
	for field, want := range map[string]string{"name": "1/A//", "company": "1/A//", "first_name": "1/Shop//", "last_name": "1/Shop//"} {
		if got := imported(importCmd{Column: map[string]string{field: "Kunde"}}, "id,Kunde,name,company\n1,A,,Shop"); got != want {
			t.Errorf("the chosen %s gives %q, want %q", field, got, want)
		}
	}
}

func TestImportReadsEveryFormOfATable(t *testing.T) {
	rows := [][]string{{"account", "name", "email"}, {"1", `"Шоп", Inc.; Ltd`, "a@example.net"}, {"2", texttest.Name, ""}}
	variants, want := texttest.Table(rows), "1/"+rows[1][1]+"/a@example.net/\n2/"+texttest.Name+"//"
	for _, v := range append(variants, texttest.Saved(variants[0].Text)...) {
		got := imported(importCmd{}, v.Text)
		refused := v.Cause != "" && (strings.Contains(got, "--encoding") || strings.Contains(got, "byte-order mark"))
		if got != want && !refused {
			t.Errorf("%s gives %q", v.Name, got)
		}
	}
}

func TestImportRefusesWhatIsUnclear(t *testing.T) {
	column := func(field, title string) importCmd { return importCmd{Column: map[string]string{field: title}} }
	for _, c := range []struct {
		flags      importCmd
		file, want string
	}{
		{file: "", want: "no header"},
		{file: "42,Quux", want: "no header"},
		{file: strings.Repeat("title\n", 30) + "id,name\n1,Quux", want: "no header"},
		{file: "user_id,client_id,name\n1,2,vm", want: "line 1: the columns \"user_id\" and \"client_id\" could both be the account"},
		{file: "id,client_id,name,email\n1,1,A,\n2,3,Quux,", want: `line 3: the columns "id" and "client_id" differ`},
		{flags: importCmd{SkipInvalid: true}, file: "ID;Kunde;Name\n1;K2;Quux", want: `"ID" and "Kunde" differ, and could both be the account`},
		{file: "service,client_id,owner,name\n1,2,3,Quux", want: `"client_id" and "owner" differ`},
		{file: "id,mail,email_address\n1,quux@example.net,a@example.net", want: `"email_address" and "mail" differ`},
		{file: "id,service,state,email\n1,2,active,quux@example.net", want: "no column has the account"},
		{file: "client,name,email\n1,Quux,", want: "no column has the account"},
		{file: "service,account,vm,state\n1,2,3,active", want: "no column has a name"},
		{file: "id,name\n1,\"a\nb\"\n1,Quux", want: "line 4: name: differs from line 2"},
		{file: "id,\"a\nb\",name\n,,Quux", want: "line 3: account"},
		{file: "id,name\n1,Quux, Inc.", want: "line 2: the header has 2 cells"},
		{file: "id,name,email\n1,Quux", want: "this row has 2"},
		{file: "id,name\n1\x01,Quux", want: "line 2: account"},
		{file: "id,email\n1,quux", want: "--skip-invalid"},
		{file: "id,name\n1,Quux\x00", want: "zero byte"},
		{file: "id,name\n1,Quux\xfc", want: "line 2 is not UTF-8; name the file's encoding: --encoding windows-1252"},
		{flags: importCmd{AccountPrefix: "f-"}, file: "id,name\n,Quux", want: "line 2: account"},
		{flags: importCmd{Encoding: "ansi"}, file: "id,name", want: "is unknown"},
		{flags: importCmd{Encoding: "utf-8"}, file: "id,name\n1,Quux\xfc", want: "not text in the encoding"},
		{flags: importCmd{Encoding: "cp1251"}, file: "id,name\n1,Quuxü", want: "leave out --encoding"},
		{flags: importCmd{Encoding: "cp1251"}, file: "PK\x03\x04\x98", want: "a spreadsheet"},
		{flags: column("phone", "Tel"), file: "id,name", want: "there is no field"},
		{flags: column("email", "Post"), file: "id,name", want: "that --column gives for email"},
		{flags: importCmd{Column: map[string]string{"name": "A", "email": "a"}}, file: "id,a", want: "two fields"},
	} {
		got := imported(c.flags, c.file)
		if !strings.HasPrefix(got, "error") || !strings.Contains(got, c.want) || strings.Contains(strings.ToLower(got), "quux") {
			t.Errorf("%q gives %q, want %q and no personal data", c.file, got, c.want)
		}
	}
}
