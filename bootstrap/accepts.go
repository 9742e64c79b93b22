package bootstrap

import (
	"regexp"
	"slices"

	"github.com/federator/federator/dataplane/acceptqueue"
)

// reportAccepts makes the first statistics sink of a bootstrap also send how some listeners accept connections, from which a
// replica sees an overload. listeners is a pattern for the names of their statistics.
func (b *Config) reportAccepts(bootstrap Document, listeners string) Document {
	config := bootstrap["stats_config"].(Document)
	buckets, _ := config["histogram_bucket_settings"].([]Document)
	config["histogram_bucket_settings"] = append(buckets, Document{
		"match":   Document{"suffix": acceptqueue.Statistic},
		"buckets": []float64{acceptqueue.FullBound, acceptqueue.PerTurn + 1},
	})

	// Envoy tests the name of every statistic at every flush, so the cheap test comes first.
	isAccepts := Document{"and_matcher": Document{"predicate": []Document{
		statisticNamed(Document{"suffix": acceptqueue.Statistic}),
		statisticMatching(acceptStatistics(listeners)),
	}}}
	rename := Document{"@type": sinkType + ".ConversionAction", "metric_name": acceptqueue.ReportedName(b.cpu())}
	sink := bootstrap["stats_sinks"].([]Document)[0]["typed_config"].(Document)
	list := sink["custom_metric_conversions"].(Document)["matcher_list"].(Document)
	list["matchers"] = slices.Insert(list["matchers"].([]Document), 0, Document{
		"predicate": isAccepts,
		"on_match":  Document{"action": Document{"name": "rename", "typed_config": rename}},
	})
	return bootstrap
}

func acceptStatistics(listeners string) string {
	return `listener\.(` + listeners + `)` + regexp.QuoteMeta(acceptqueue.Statistic)
}
