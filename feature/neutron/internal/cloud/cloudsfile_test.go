package cloud

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFromFile(t *testing.T) {
	const entry = "    auth:\n      auth_url: https://keystone.example/v3\n      application_credential_id: abc\n"
	const one, secret = "clouds:\n  prod:\n" + entry, "      application_credential_secret: s3\n"
	t.Setenv("OS_CACERT", "")
	for name, test := range map[string]struct{ file, secure, cloud, problem string }{
		"plain":           {file: one + secret},
		"BOM and CRLF":    {file: "\ufeff" + strings.ReplaceAll(one+secret, "\n", "\r\n")},
		"UTF-16":          {file: "\xff\xfe" + strings.Join(strings.Split(one+secret, ""), "\x00") + "\x00"},
		"secure.yaml":     {file: one, secure: "clouds:\n  prod:\n    auth:\n" + secret},
		"a chosen cloud":  {file: one + "  test:\n" + entry + secret, cloud: "test"},
		"two clouds":      {file: one + "  test:\n" + entry, problem: "--cloud: prod, test"},
		"no secret":       {file: one, problem: "application_credential_secret or password"},
		"no auth":         {file: "clouds:\n  prod: {}\n", problem: `no section "auth:"`},
		"no verification": {file: one + secret + "    verify: false\n", problem: "cacert"},
		"openrc":          {file: "export OS_PASSWORD=s3\n", problem: "not an openrc"},
		"empty":           {problem: "no entry"},
	} {
		dir := t.TempDir()
		_ = os.WriteFile(filepath.Join(dir, "clouds.yaml"), []byte(test.file), 0o600)
		if test.secure != "" {
			_ = os.WriteFile(filepath.Join(dir, "secure.yaml"), []byte(test.secure), 0o600)
		}
		c, err := FromFile(filepath.Join(dir, "clouds.yaml"), test.cloud)
		if !strings.Contains(fmt.Sprint(err), cmp.Or(test.problem, "<nil>")) || err == nil && c.ApplicationID+c.ApplicationSecret != "abcs3" {
			t.Errorf("%s: %+v, %v", name, c, err)
		}
	}
}
