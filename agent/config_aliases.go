package agent

import (
	"errors"
	"fmt"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"
)

// keyAliases maps the standard names of config keys to the names in the structs' tags. docs/reference/glossary.md lists all aliases.
func keyAliases() map[string]string {
	return map[string]string{
		"node.protected":      "node.guards",
		"health.thresholds":   "health.norms",
		"api.oidc.role_claim": "api.oidc.scope_claim",
		"api.oidc.roles":      "api.oidc.scopes",
	}
}

// resolvedConfig is the text of a config file in which aliases are replaced. All lines keep their numbers. A key that was set under both
// names now appears twice, which the decoder refuses.
type resolvedConfig struct {
	text    []byte
	renamed []string // pairs of a key's name in text and its name in the file
}

// resolveAliases stops at a syntax error, and leaves it to the decoder.
func resolveAliases(file []byte) resolvedConfig {
	var r resolvedConfig
	aliases, copied := keyAliases(), 0
	var visit func(n *unstable.Node, path string) string
	visit = func(n *unstable.Node, path string) string {
		for parts := n.Key(); parts.Next(); {
			part := parts.Node()
			path = strings.TrimPrefix(path+"."+string(part.Data), ".")
			if original, ok := aliases[path]; ok {
				start, length := int(part.Raw.Offset), int(part.Raw.Length)
				r.text = fmt.Appendf(r.text, "%s%-*s", file[copied:start], length, original[strings.LastIndex(original, ".")+1:])
				r.renamed = append(r.renamed, original, path)
				copied = start + length
			}
		}
		if n.Kind == unstable.KeyValue && n.Value().Kind == unstable.InlineTable {
			for pairs := n.Value().Children(); pairs.Next(); {
				visit(pairs.Node(), path)
			}
		}
		return path
	}
	var parser unstable.Parser
	parser.Reset(file)
	for table := ""; parser.NextExpression(); {
		if n := parser.Expression(); n.Kind == unstable.KeyValue {
			visit(n, table)
		} else {
			table = visit(n, "")
		}
	}
	r.text = append(r.text, file[copied:]...)
	return r
}

// asWritten returns an error that names keys as the file does.
func (r resolvedConfig) asWritten(err error) error {
	if err == nil || r.renamed == nil {
		return err
	}
	return errors.New(strings.NewReplacer(r.renamed...).Replace(err.Error()))
}
