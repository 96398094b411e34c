/* What the driver says about itself. None of it needs the cluster. Layer 7. */
#include "handlers.h"

#define CONTROLLER_SERVICE 1
#define ONLINE_EXPANSION   1
#define FEATURES_MAX       8

static Csi__Number *number(struct csi_call *call, int64_t value)
{
    Csi__Number *result = call_new(call, &csi__number__descriptor);
    result->value = value;
    return result;
}

static Csi__Feature *add_feature(struct csi_call *call)
{
    Csi__Features *reply = call->reply;
    if (reply->features == NULL) {
        reply->features = (Csi__Feature **)call_alloc(call, FEATURES_MAX * sizeof(void *));
    }
    assert(reply->n_features < FEATURES_MAX);
    return reply->features[reply->n_features++] = call_new(call, &csi__feature__descriptor);
}

/* csi.proto declares only the features that the driver has, after the value 0. */
static bool add_all(struct csi_call *call, const ProtobufCEnumDescriptor *features)
{
    for (unsigned i = 1; i < features->n_values; i++) {
        add_feature(call)->service = number(call, features->values[i].value);
    }
    return true;
}

bool identity_plugin_features(struct csi_call *call)
{
    add_feature(call)->service = number(call, CONTROLLER_SERVICE);
    add_feature(call)->expansion = number(call, ONLINE_EXPANSION);
    return true;
}

bool identity_controller_features(struct csi_call *call)
{
    return add_all(call, &csi__controller_feature__descriptor);
}

bool identity_node_features(struct csi_call *call)
{
    return add_all(call, &csi__node_feature__descriptor);
}

bool identity_info(struct csi_call *call)
{
    Csi__PluginInfo *reply = call->reply;
    reply->name = (char *)call->driver->options.name;
    reply->vendor_version = (char *)gfs_version();
    return true;
}

/* A failed probe restarts the driver, which would not bring a cluster back. */
bool identity_probe(struct csi_call *call)
{
    Csi__ProbeReply *reply = call->reply;
    reply->ready = number(call, true);
    return true;
}

bool identity_node(struct csi_call *call)
{
    Csi__Id *reply = call->reply;
    reply->id = (char *)call->driver->options.node;
    return true;
}

/* The reply names no endpoint, so the kubelet keeps using this socket. */
bool identity_register(struct csi_call *call)
{
    static const char *const VERSIONS[] = {"1.0.0"};
    Csi__Registration *reply = call->reply;
    reply->type = (char *)"CSIPlugin";
    reply->name = (char *)call->driver->options.name;
    reply->versions = (char **)VERSIONS;
    reply->n_versions = 1;
    return true;
}

/* The kubelet tries again only for a new socket, so the driver ends, and is restarted. */
bool identity_registered(struct csi_call *call)
{
    const Csi__RegistrationStatus *request = call->request;
    if (!request->registered) {
        log_event(LOG_ERROR, "csi_registration_failed", "why=\"%s\"", request->error);
        call_end_driver(call);
    }
    return true;
}
