package machine

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/internal/util/dnsupdate"
	"github.com/palisade/palisade/internal/util/text"
)

// OpenNamedFiles reads each file that the config of the agent and its features names. The agent itself reads many of them only when it
// needs them, so an unreadable file might otherwise go unnoticed until an attack.
func OpenNamedFiles(cfg any, features []feature.Feature) error {
	failed := openFiles("", reflect.ValueOf(cfg))
	for _, f := range features {
		if f.Config != nil {
			failed = errors.Join(failed, openFiles(f.Name, reflect.ValueOf(f.Config)))
		}
	}
	return failed
}

// openFiles reads the files that a value of the config names. Their keys end with "_file" or "_roots".
func openFiles(key string, v reflect.Value) (failed error) {
	switch v = reflect.Indirect(v); v.Kind() { //nolint:exhaustive // other values name no files
	case reflect.Struct:
		for field, value := range v.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("toml"), ",")
			if name != "-" && (name != "" || field.Anonymous) {
				failed = errors.Join(failed, openFiles(strings.Trim(key+"."+name, "."), value))
			}
		}
	case reflect.Slice:
		for _, element := range v.Seq2() {
			failed = errors.Join(failed, openFiles(key, element))
		}
	case reflect.String:
		var err error
		switch file := v.String(); {
		case file == "":
		case strings.Contains(key, "dns") && strings.HasSuffix(key, "key_file"):
			_, err = dnsupdate.ReadKey(file)
		case strings.HasSuffix(key, "_file"), strings.HasSuffix(key, "_roots"):
			_, err = text.ReadFile(file)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	return failed
}
