package test

import (
	"fmt"
	"hash/crc32"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/internal/debroot"
)

const startMariaDB = `set -e
options="--no-defaults --user=mysql --datadir=/var/lib/mysql --skip-name-resolve --innodb-log-file-size=8M"
[ -d /var/lib/mysql/mysql ] || mariadb-install-db $options --skip-test-db
cat > /tmp/init.sql <<END
CREATE DATABASE IF NOT EXISTS blog;
GRANT ALL ON blog.* TO blog IDENTIFIED BY '$DB_PASSWORD';
END
exec mariadbd $options --socket=/tmp/socket --init-file=/tmp/init.sql
`

const startWordPress = `set -e
echo 'Listen 8080' > /etc/apache2/ports.conf
printf 'ServerName blog\nDocumentRoot /usr/share/wordpress\nErrorLog "|/bin/cat"\n' > /etc/apache2/sites-enabled/000-default.conf
cat > /usr/share/wordpress/wp-config.php <<'END'
<?php
const DB_HOST = 'db', DB_NAME = 'blog', DB_USER = 'blog';
define('DB_PASSWORD', getenv('DB_PASSWORD'));
const WP_CONTENT_DIR = '/var/lib/wordpress/wp-content', WP_DEFAULT_THEME = 'twentytwentyone';
const WP_HTTP_BLOCK_EXTERNAL = true, DISABLE_WP_CRON = true;
$table_prefix = 'wp_';
require_once ABSPATH . 'wp-settings.php';
END
. /etc/apache2/envvars
mkdir -p $APACHE_RUN_DIR
rm -f $APACHE_PID_FILE
exec apache2 -DFOREGROUND
`

// systemImage returns an image that runs a script in a Debian system, without the files that match some patterns. It caches the layer
// beside the system.
func systemImage(t *testing.T, system, script, without string) v1.Image {
	t.Helper()
	without += " ./dev/* ./var/cache/* ./var/lib/apt ./var/lib/dpkg ./var/lib/mysql/* " +
		"./usr/share/doc ./usr/share/man ./usr/share/locale *perl*"
	packed := fmt.Sprintf("%s-%08x.tar.gz", system, crc32.ChecksumIEEE([]byte(without)))
	if _, err := os.Stat(packed); err != nil {
		argv := []string{"tar", "-C", system, "--numeric-owner", "-I", "gzip -1", "-cf", packed + ".new"}
		for pattern := range strings.FieldsSeq(without) {
			argv = append(argv, "--exclude="+pattern)
		}
		command.Must(t, append(argv, ".")...)
		command.Must(t, "mv", packed+".new", packed)
	}
	base := filepath.Join(t.TempDir(), "base.tar")
	if err := fleet.WriteImage(base, "base", []string{"/bin/sh", "/start"}, map[string][]byte{"start": []byte(script)}); err != nil {
		t.Fatal(err)
	}
	layer, err := tarball.LayerFromFile(packed)
	if err != nil {
		t.Fatal(err)
	}
	image, err := mutate.AppendLayers(imageInArchive(t, base), layer)
	if err != nil {
		t.Fatal(err)
	}
	return image
}

// publishInWordPress runs the installer, logs in, and writes a post as the editor does.
func publishInWordPress(r *blogReader, title string) error {
	const user, password = "ann", "a-long-password-4-tests"
	if _, err := r.request("wp-admin/install.php?step=2", url.Values{
		"weblog_title": {"Blog"}, "user_name": {user}, "admin_email": {"ann@example.org"},
		"admin_password": {password}, "admin_password2": {password},
	}); err != nil {
		return err
	}
	nonce, err := r.request("wp-login.php", url.Values{
		"log": {user}, "pwd": {password}, "redirect_to": {r.site + "wp-admin/admin-ajax.php?action=rest-nonce"},
	})
	if err != nil {
		return err
	}
	_, err = r.request("?rest_route=/wp/v2/posts", url.Values{"_wpnonce": {nonce}, "title": {title}, "status": {"publish"}})
	return err
}

func TestReleaseWordPressAndMariaDBRunOverHomeLines(t *testing.T) {
	system := debroot.Get(t, "bookworm", "wordpress", "wordpress-theme-twentytwentyone", "apache2", "libapache2-mod-php", "mariadb-server")
	const tools = "./usr/bin/aria_* ./usr/bin/myisam* ./usr/bin/mariadb-[!i]* ./usr/lib/galera ./usr/lib/mysql "
	blog{
		web:      systemImage(t, system, startWordPress, tools+"./usr/*bin/maria*"),
		database: systemImage(t, system, startMariaDB, tools+"*wordpress* *php* *apache2* libicu* libaom* libx265* libSvt* librav1e*"),
		publish:  publishInWordPress,
	}.run(t)
}
