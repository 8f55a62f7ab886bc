package customers

// MaxPages is the largest number of URLs of one case.
const MaxPages = 5

// Pages has what the customer is asked to remove. feature/report writes it.
type Pages struct {
	// URLs were named by strangers, so they are shown as text, never as links. They have no parts that could identify the reporter.
	URLs []string `json:"urls"`
	// Chosen means that staff have chosen the URLs, so reports no longer change them.
	Chosen bool `json:"chosen,omitempty"`
}
