package bootstrap

import (
	"strconv"
)

const (
	// otherMemory is what an Envoy needs besides its heap: its code, its stacks, and what its allocator keeps.
	otherMemory = 24 << 20

	// The shares of the largest heap at which Envoy acts. The rest is for the open connections to grow, and for their
	// buffers in the kernel.
	refuseAt, resetFrom, closeAt = 0.8, 0.9, 0.98
)

// LimitMemory makes an Envoy refuse new connections and requests before it reaches a memory limit, so that those which
// are open can go on. If these still grow, it ends some of them, because the kernel would end them all. The limit is a
// number of bytes as the downward API of Kubernetes writes it. Without a valid one, nothing changes.
func LimitMemory(bootstrap Document, limit string) Document {
	bytes, err := strconv.ParseInt(limit, 10, 64)
	if err != nil || bytes < 2*otherMemory {
		return bootstrap
	}
	const heap = "envoy.resource_monitors.fixed_heap"
	above := func(name string, share float64) Document {
		return Document{"name": name, "triggers": []Document{{"name": heap, "threshold": Document{"value": share}}}}
	}
	earlier, _ := bootstrap["overload_manager"].(Document)
	monitors, _ := earlier["resource_monitors"].([]Document)
	bootstrap["overload_manager"] = Document{
		"refresh_interval": "0.1s",
		"resource_monitors": append(monitors, Document{"name": heap, "typed_config": Document{
			"@type":               "type.googleapis.com/envoy.extensions.resource_monitors.fixed_heap.v3.FixedHeapConfig",
			"max_heap_size_bytes": bytes - otherMemory,
		}}),
		"actions": []Document{
			above("envoy.overload_actions.shrink_heap", refuseAt),
			above("envoy.overload_actions.reject_incoming_connections", refuseAt),
			above("envoy.overload_actions.stop_accepting_requests", refuseAt),
			{"name": "envoy.overload_actions.reset_high_memory_stream", "triggers": []Document{{
				"name": heap, "scaled": Document{"scaling_threshold": resetFrom, "saturation_threshold": closeAt},
			}}},
		},
		"loadshed_points": []Document{above("envoy.load_shed_points.tcp_proxy_on_data", closeAt)},
		// The streams of HTTP/2 that hold 256 KiB or more can be reset, the largest first.
		"buffer_factory_config": Document{"minimum_account_to_track_power_of_two": 18},
	}
	// By default the heap includes freed memory that the allocator keeps, so Envoy could go on refusing when it is idle.
	staticRuntime(bootstrap)["envoy.reloadable_features.fixed_heap_use_allocated"] = true
	return bootstrap
}

// staticRuntime returns the runtime settings of a bootstrap.
func staticRuntime(bootstrap Document) Document {
	layers := bootstrap["layered_runtime"].(Document)["layers"].([]Document)
	return layers[0]["static_layer"].(Document)
}
