package fleet

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// Counters are the servers' own account of trouble.
type Counters struct {
	Terms   int `json:"terms"`   // of Raft; each election begins one
	Refused int `json:"refused"` // requests, because of overload
	Expired int `json:"expired"` // sessions
}

// scrape includes the metrics of one dlm member.
func (c *Counters) scrape(ctx context.Context, admin string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+admin+"/metrics", nil)
	if err != nil {
		return err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", request.URL, response.Status)
	}
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		series, text, _ := strings.Cut(lines.Text(), " ")
		value, _ := strconv.ParseFloat(text, 64) // comments match no case
		switch series {
		case "dlm_term":
			c.Terms = max(c.Terms, int(value))
		case `dlm_answers_total{reason="overloaded"}`:
			c.Refused += int(value)
		case `dlm_sessions_ended_total{reason="session_expired"}`:
			c.Expired += int(value)
		}
	}
	return lines.Err()
}
