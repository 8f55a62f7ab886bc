version: "2"
run:
  go: "1.26" # otherwise a linter that Go 1.26 has built refuses the newer toolchain in go.mod
linters:
  default: none
  enable:
    - bodyclose
    - contextcheck
    - copyloopvar
    - depguard
    - dupword
    - durationcheck
    - errcheck
    - errname
    - errorlint
    - exhaustive
    - forbidigo
    - gochecknoglobals
    - gochecknoinits
    - gocritic
    - godox
    - govet
    - ineffassign
    - intrange
    - lll
    - misspell
    - nilerr
    - noctx
    - nolintlint
    - perfsprint
    - predeclared
    - revive
    - sloglint
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usestdlibvars
    - usetesting
    - wastedassign
  settings:
    depguard:
      rules:
        retired:
          deny:
            - pkg: github.com/pkg/errors
              desc: use errors and fmt.Errorf with %w
            - pkg: golang.org/x/net/websocket
              desc: use github.com/coder/websocket
            - pkg: log$
              desc: use log/slog with a logger passed in
    errcheck:
      exclude-functions:
        - (io.Closer).Close
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    exhaustive:
      default-signifies-exhaustive: true
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^(fsm\.(Terms|Block|AddBlock)\.Kind|fsm\.Kind\.CutsOff)$
          msg: ask for the block's shape instead of its kind; see fsm/BLOCKS.md
        - pattern: ^(fsm|wire|client)\.(Terms|Block|AddBlock|Effect)\.(NewOnly|PublicOnly|From|ExceptFrom)$
          msg: ask for the block's shape instead of its modifiers; see fsm/BLOCKS.md
        - pattern: ^print(ln)?$
        - pattern: ^panic$
          msg: an agent that dies on a peer's input takes the fleet with it; return an error
    govet:
      enable-all: true
      disable: [fieldalignment, shadow]
    lll:
      line-length: 140
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: error-naming
        - name: error-return
        - name: exported
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
    sloglint:
      no-global: all
      attr-only: false
  exclusions:
    generated: strict
    rules:
      - path: _test\.go
        linters: [gochecknoglobals, noctx, forbidigo, unparam, bodyclose]
      # The kind and the modifiers of a block are read by fsm and the enforcers,
      - path: ^(fsm|enforce|feature/(allvms|filters|gate|quota/internal/metering)|internal/testutil/fsmtest)/
        text: ask for the block's shape
        linters: [forbidigo]
      # by the converters, which copy them into another form,
      - path: ^(httpapi/wire/|httpapi/api/(block_request|convert)\.go|cmd/palisade/internal/apicmd/block_terms\.go)
        text: ask for the block's shape
        linters: [forbidigo]
      - path: (agent/recovery/lost_record|state/harm/(cases|command|olddata)|customermail/effect)\.go
        text: ask for the block's shape
        linters: [forbidigo]
      # by the limits of the role support, which apply to the senders of any shape,
      - path: ^httpapi/api/support_filter\.go
        text: instead of its modifiers
        linters: [forbidigo]
      # and where the kind is only printed, or compared with what a user has typed.
      - source: 'string\([\w.]+\.Kind\)|%s'
        text: instead of its kind
        linters: [forbidigo]
      # Kinds of objects and their indexes are declared as variables.
      - path: (/kinds\.go$|internal/state/objects/shared/)
        linters: [gochecknoglobals]
      - source: '= (sealed\.)?Declare\((sealed\.)?Kind\{' # and so are kinds of sealed secrets
        linters: [gochecknoglobals]
      # Existing backups have X25519 recipients, and the age in Debian can't read post-quantum ones.
      - text: 'SA1019: .*age\.(ParseRecipients|GenerateX25519Identity) is deprecated'
        linters: [staticcheck]
      # S2 only compresses data in memory, and comes with the module that we need for zstd. Its successor would be one more dependency.
      - text: 'SA1019: .*compress/s2\b.* is deprecated'
        linters: [staticcheck]
      - text: 'Poll` should pass the context' # follow.Feed.Poll never waits
        linters: [contextcheck]
      - path: (^|/)(test|internal/testutil/probe|deploy/fleet)/
        linters: [forbidigo]
      # A string, a struct tag or an explanation of an exception can't go on in the next line.
      - source: '`|"([^"\\]|\\.){50,}"|//nolint'
        linters: [lll]
formatters:
  enable: [gofmt, goimports]
  settings:
    goimports:
      local-prefixes: [github.com/palisade/palisade]
