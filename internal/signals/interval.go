package signals

import "time"

// ReportInterval is how often an Envoy sends its signals. Printed bootstraps contain it, so it must not change.
const ReportInterval = 5 * time.Second
