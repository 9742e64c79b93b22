//go:build e2e && linux

package clusters

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
)

// gauge reads a metric of a replica, the greatest if there are several of the name.
func gauge(ctx context.Context, address, name string) (value float64, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+":7480/metrics", nil)
	if err != nil {
		return 0, err
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	found := false
	for lines := bufio.NewScanner(io.LimitReader(response.Body, 4<<20)); lines.Scan(); {
		key, text, _ := strings.Cut(lines.Text(), " ")
		if key != name && !strings.HasPrefix(key, name+"{") {
			continue
		}
		v, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return 0, err
		}
		value, found = max(value, v), true
	}
	if !found {
		return 0, fmt.Errorf("expected the metric %s, found none", name)
	}
	return value, nil
}
