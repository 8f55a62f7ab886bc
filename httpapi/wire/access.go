package wire

import "time"

// Token is an API token. Its text is shown once, when it is created.
type Token struct {
	Name      string    `json:"name" example:"billing"`
	Scope     string    `json:"scope" enum:"admin,operator,support,billing,auditor,viewer,metrics,reporter,blocker"`
	ExpiresAt time.Time `json:"expires_at,omitzero"`
	Expired   bool      `json:"expired,omitempty"`
	CreatedAt time.Time `json:"created_at"`
	Actor     string    `json:"actor" doc:"Who created it"`
	Revision  uint64    `json:"revision"`
	From      []string  `json:"from,omitempty" nullable:"false" doc:"Networks that it may be used from; without them, from anywhere" example:"203.0.113.0/24"`
	LastUsed  time.Time `json:"last_used,omitzero" doc:"Right to the day; absent if it was never used"`
	LastFrom  string    `json:"last_from,omitempty" doc:"From which address; a change can be an hour late"`

	RotatedAt     time.Time   `json:"rotated_at,omitzero" doc:"When it last got a new secret"`
	RotatedBy     string      `json:"rotated_by,omitempty"`
	OldSecrets    []OldSecret `json:"old_secrets,omitempty" nullable:"false" doc:"The secrets that rotations have replaced, oldest first"`
	EndlessBlocks int         `json:"endless_blocks,omitempty" doc:"How many of its open blocks have no end. They stay if the token is deleted. Only in the list of tokens"`
	Unconfirmed   bool        `json:"unconfirmed,omitempty" doc:"It was restored from a backup, and is refused until root on a node confirms it. Only in the list of tokens"`
}

// OldSecret describes a secret of a token that a rotation has replaced.
type OldSecret struct {
	ExpiresAt time.Time `json:"expires_at"`
	Expired   bool      `json:"expired,omitempty"`
	LastUsed  time.Time `json:"last_used,omitzero" doc:"Can be an hour late; absent if the secret was not used since the rotation"`
	LastFrom  string    `json:"last_from,omitempty" doc:"Without last_used: a caller that has been silent since the rotation"`
}

// TokenRotation asks for a new secret for a token.
type TokenRotation struct {
	Overlap      string    `json:"overlap,omitempty" maxLength:"32" example:"7d" doc:"How long the earlier secrets stay valid at most: up to 90d, or 0. Without it, 7d"`
	ExpiresAt    time.Time `json:"expires_at,omitzero" doc:"The token's new expiry; without it, the expiry stays"`
	NeverExpires bool      `json:"never_expires,omitempty" doc:"Removes the token's expiry"`
}

// NewToken is a token that was just created or rotated.
type NewToken struct {
	Token
	Secret string `json:"secret" doc:"The token itself, for Authorization: Bearer. It is shown here and never again"`
}

// TokenRequest asks for a token.
type TokenRequest struct {
	Name      string    `json:"name" maxLength:"64" example:"billing" doc:"Appears as actor token:NAME"`
	Scope     string    `json:"scope" enum:"admin,operator,support,billing,auditor,viewer,metrics,reporter,blocker"`
	ExpiresAt time.Time `json:"expires_at,omitzero" doc:"When it ends; without it, never"`
	From      []string  `json:"from,omitempty" minItems:"1" maxItems:"32" nullable:"false" doc:"Addresses and networks that it may be used from; without them, from anywhere" example:"203.0.113.0/24"`
}

// User may log in with a password.
type User struct {
	Name      string    `json:"name" example:"ann"`
	Scope     string    `json:"scope" enum:"admin,operator,support,billing,auditor,viewer,metrics"`
	CreatedAt time.Time `json:"created_at"`
	Actor     string    `json:"actor" doc:"Who changed it last"`
	Revision  uint64    `json:"revision"`

	ChangePassword bool      `json:"change_password,omitempty" doc:"The user must choose another password before anything else"`
	CodesSince     time.Time `json:"codes_since,omitzero" doc:"Since when the user logs in with one-time codes; absent if without"`
	LastLogin      time.Time `json:"last_login,omitzero"`
	LastFrom       string    `json:"last_from,omitempty" doc:"Where the last login came from"`
	Unconfirmed    bool      `json:"unconfirmed,omitempty" doc:"The user was restored from a backup, and can't log in until root on a node confirms that. Only in responses to GET"`
	// Tokens and JoinTokens can outlive the user.
	Tokens     []string `json:"tokens,omitempty" nullable:"false" doc:"Names of the API tokens that the user made, also by way of another token, and that still work"`
	JoinTokens []string `json:"join_tokens,omitempty" nullable:"false" doc:"Ids of the join tokens that the user made, and that no node has used yet"`
}

// UserRequest creates or changes a user. A change ends all sessions of the user.
type UserRequest struct {
	Scope    string `json:"scope,omitempty" enum:"admin,operator,support,billing,auditor,viewer,metrics" doc:"Without it, the role stays; a new user needs one"`
	Password string `json:"password,omitempty" maxLength:"1024" doc:"Without it, the password stays; a new user needs one. At least 12 characters"`

	ChangePassword bool `json:"change_password,omitempty" doc:"The user must choose another password before anything else"`
}

// PasswordRequest changes the caller's own password.
type PasswordRequest struct {
	Old string `json:"old" maxLength:"1024"`
	New string `json:"new" maxLength:"1024" doc:"At least 12 characters"`
}

// LoginMethods says how one can log in on a node.
type LoginMethods struct {
	Password bool `json:"password"`
	OIDC     bool `json:"oidc" doc:"An identity provider is configured: /v1/login/oidc sends the browser there"`
}

// LoginRequest is a login.
type LoginRequest struct {
	User     string `json:"user" maxLength:"64"`
	Password string `json:"password" maxLength:"1024"`
	Code     string `json:"code,omitempty" maxLength:"64" doc:"One-time code, or a recovery code, of a user who has them; without it such a login is answered with code_required" example:"123456"`
}

// CodeSecret is a new secret for one-time codes.
type CodeSecret struct {
	Secret string `json:"secret" doc:"To type into an app, in base32"`
	URI    string `json:"uri" doc:"The same for a QR code"`
}

// CodesRequest sets up one-time codes.
type CodesRequest struct {
	Password string `json:"password" maxLength:"1024"`
	Secret   string `json:"secret" maxLength:"128" doc:"From POST /v1/codes"`
	Code     string `json:"code" maxLength:"64" doc:"The code that the app shows now" example:"123456"`
}

// RecoveryCodes help when the device with the one-time codes is lost.
type RecoveryCodes struct {
	Recovery []string `json:"recovery" nullable:"false" doc:"Each can be used once instead of a one-time code. They are shown here and never again"`
}

// Session is one login.
type Session struct {
	ID        string    `json:"id"`
	User      string    `json:"user" doc:"The name of a user; after a login by the identity provider, oidc: and the subject"`
	Scope     string    `json:"scope" enum:"admin,operator,support,billing,auditor,viewer,metrics"`
	From      string    `json:"from" doc:"Where the login came from"`
	CreatedAt time.Time `json:"created_at"`
	LastUsed  time.Time `json:"last_used" doc:"Exact to a few minutes"`
	ExpiresAt time.Time `json:"expires_at" doc:"At the latest"`
	Idle      string    `json:"idle" example:"1h0m0s" doc:"It ends when it was not used for so long"`
	Expired   bool      `json:"expired,omitempty"`
	Factor    string    `json:"factor,omitempty" enum:"code,recovery" doc:"What the user showed besides the password"`
	Current   bool      `json:"current,omitempty" doc:"It is the caller's own"`

	DisplayName string `json:"display_name,omitempty" doc:"What the identity provider calls the user. Unlike user, it can change, and need not be unique"`
}

// Whoami describes the caller, as the server has authenticated it.
type Whoami struct {
	Actor      string    `json:"actor" example:"user:ann"`
	Scope      string    `json:"scope" enum:"admin,operator,support,billing,auditor,viewer,metrics,reporter,blocker"`
	Session    *Session  `json:"session,omitempty" doc:"Of a caller that logged in"`
	Setup      string    `json:"setup,omitempty" enum:"password,codes" doc:"What the user must do before anything else: choose another password, or set up one-time codes"`
	CodesSince time.Time `json:"codes_since,omitzero" doc:"Since when the user logs in with one-time codes; absent if without"`
	// CSRFHeader is only set for callers that need it.
	CSRFHeader string   `json:"csrf_header,omitempty" doc:"Header, of any value, that every request of this session must have that changes something"`
	May        []string `json:"may" nullable:"false" doc:"What the role may do: ids of operations of this document, sorted"`
	Node       string   `json:"node" doc:"The node that answered"`
	Version    string   `json:"version" doc:"Of that node"`
	Fleet      string   `json:"fleet,omitempty"`
	Epoch      uint64   `json:"epoch,omitempty" doc:"Grows with each recovery from a single node and each restore of a backup. Log indexes from before are no longer valid then"`
}
