//go:build !linux

package performance

import "time"

func pause(d time.Duration) { time.Sleep(d) }
