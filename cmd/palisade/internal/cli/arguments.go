package cli

import (
	"os"
	"reflect"
	"slices"
	"unicode/utf8"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/help"
	"github.com/palisade/palisade/internal/util/configtype"
	"github.com/palisade/palisade/internal/util/text"
)

// CheckEncoding refuses arguments that are not UTF-8, as a terminal or a script with an old code page sends them. All their special letters
// would become the same replacement character, so that two accounts could get the same name. An argument that names an existing file may
// have any bytes.
func CheckEncoding(args []string) error {
	for _, arg := range args {
		if utf8.ValidString(arg) {
			continue
		}
		if _, err := os.Lstat(arg); err == nil {
			continue
		}
		i := 0
		for r, n := utf8.DecodeRuneInString(arg); r != utf8.RuneError || n > 1; r, n = utf8.DecodeRuneInString(arg[i:]) {
			i += n
		}
		return Usagef("the argument %q has the byte 0x%X, which is not UTF-8; set the terminal or the script to UTF-8", arg, arg[i])
	}
	return nil
}

// cleanArguments removes white space around names and addresses, which is often copied with them from web pages and spreadsheets. It
// refuses empty values: a script passes them if a variable is not set, and they would mean something else, such as all ports. Only flags
// with the tag "clear" accept an empty value, which removes the setting.
func cleanArguments(kctx *kong.Context) error {
	usage := "palisade"
	if n := kctx.Selected(); n != nil {
		usage = help.PathOf(n)
	}
	for _, p := range kctx.Path {
		switch {
		case p.Flag != nil && !p.Flag.Tag.Has("clear") && isEmpty(p.Flag.Target):
			return Usagef("--%s is empty: give a value, or leave it out (see %s --help)", p.Flag.Name, usage)
		case p.Positional == nil || p.Positional.Name == "file":
			continue
		}
		value := p.Positional.Target
		texts, _ := value.Interface().([]string)
		for i := range texts {
			texts[i] = text.Trim(texts[i])
		}
		if value.Kind() == reflect.String {
			value.SetString(text.Trim(value.String()))
		}
		if p.Positional.Required && isEmpty(value) {
			return Usagef("<%s> is empty (see %s --help)", p.Positional.Name, usage)
		}
	}
	return nil
}

// isEmpty reports whether a value from the command line is an empty text, or a list that is empty or has an empty text. Numbers and
// switches are never empty.
func isEmpty(v reflect.Value) bool {
	if v.Kind() == reflect.Pointer && !v.IsNil() {
		v = v.Elem()
	}
	switch v.Kind() { //nolint:exhaustive // of all others none is a text
	case reflect.String:
		return v.Len() == 0
	case reflect.Slice:
		texts, _ := v.Interface().([]string)
		return v.Len() == 0 || slices.Contains(texts, "")
	}
	return false
}

// decodeDuration reads the value of a flag as configtype.Duration does, which also accepts days, and "0" without a unit.
func decodeDuration(ctx *kong.DecodeContext, target reflect.Value) error {
	var typed string
	if err := ctx.Scan.PopValueInto("duration", &typed); err != nil {
		return err
	}
	var d configtype.Duration
	if err := d.UnmarshalText([]byte(typed)); err != nil {
		return err
	}
	target.Set(reflect.ValueOf(d.Duration).Convert(target.Type()))
	return nil
}
