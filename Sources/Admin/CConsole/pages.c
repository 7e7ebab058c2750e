#include "CConsole.h"

// #embed is C23; clang has it in every mode, with a warning.
#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char index_html[] = {
#embed "Pages/index.html"
};
static const unsigned char style_css[] = {
#embed "Pages/style.css"
};
static const unsigned char icon_svg[] = {
#embed "Pages/icon.svg"
};
static const unsigned char app_js[] = {
#embed "Pages/app.js"
};
static const unsigned char api_js[] = {
#embed "Pages/api.js"
};
static const unsigned char permissions_js[] = {
#embed "Pages/permissions.js"
};
static const unsigned char elements_js[] = {
#embed "Pages/elements.js"
};
static const unsigned char text_js[] = {
#embed "Pages/text.js"
};
static const unsigned char bytes_js[] = {
#embed "Pages/bytes.js"
};
static const unsigned char pasted_js[] = {
#embed "Pages/pasted.js"
};
static const unsigned char wire_js[] = {
#embed "Pages/wire.js"
};
static const unsigned char schemas_js[] = {
#embed "Pages/schemas.js"
};
static const unsigned char registration_js[] = {
#embed "Pages/registration.js"
};
static const unsigned char comparison_js[] = {
#embed "Pages/comparison.js"
};
static const unsigned char decoders_js[] = {
#embed "Pages/decoders.js"
};
static const unsigned char overview_js[] = {
#embed "Pages/overview.js"
};
static const unsigned char tiers_js[] = {
#embed "Pages/tiers.js"
};
static const unsigned char topics_js[] = {
#embed "Pages/topics.js"
};
static const unsigned char records_js[] = {
#embed "Pages/records.js"
};
static const unsigned char queues_js[] = {
#embed "Pages/queues.js"
};
static const unsigned char details_js[] = {
#embed "Pages/details.js"
};
static const unsigned char editors_js[] = {
#embed "Pages/editors.js"
};
static const unsigned char encodings_js[] = {
#embed "Pages/encodings.js"
};
static const unsigned char parts_js[] = {
#embed "Pages/parts.js"
};
static const unsigned char pointer_js[] = {
#embed "Pages/pointer.js"
};
static const unsigned char produce_js[] = {
#embed "Pages/produce.js"
};
static const unsigned char samples_js[] = {
#embed "Pages/samples.js"
};
static const unsigned char groups_js[] = {
#embed "Pages/groups.js"
};
static const unsigned char brokers_js[] = {
#embed "Pages/brokers.js"
};
static const unsigned char mirrors_js[] = {
#embed "Pages/mirrors.js"
};
static const unsigned char scrub_js[] = {
#embed "Pages/scrub.js"
};
static const unsigned char traffic_js[] = {
#embed "Pages/traffic.js"
};
static const unsigned char clients_js[] = {
#embed "Pages/clients.js"
};
static const unsigned char balance_js[] = {
#embed "Pages/balance.js"
};
static const unsigned char settings_js[] = {
#embed "Pages/settings.js"
};
static const unsigned char acls_js[] = {
#embed "Pages/acls.js"
};
static const unsigned char charts_js[] = {
#embed "Pages/charts.js"
};
static const unsigned char export_js[] = {
#embed "Pages/export.js"
};
static const unsigned char history_js[] = {
#embed "Pages/history.js"
};
static const unsigned char icons_js[] = {
#embed "Pages/icons.js"
};
static const unsigned char json_js[] = {
#embed "Pages/json.js"
};
static const unsigned char lists_js[] = {
#embed "Pages/lists.js"
};
static const unsigned char nodes_js[] = {
#embed "Pages/nodes.js"
};
static const unsigned char quotas_js[] = {
#embed "Pages/quotas.js"
};
static const unsigned char transactions_js[] = {
#embed "Pages/transactions.js"
};
static const unsigned char users_js[] = {
#embed "Pages/users.js"
};
static const unsigned char runbook_js[] = {
#embed "Pages/runbook.js"
};
static const unsigned char runbook_md[] = {
#embed "../../../docs/runbook.md"
};

#define PAGE(file, bytes) {file, bytes, sizeof(bytes)}

static const struct dmq_console_page pages[] = {
    PAGE("index.html", index_html),
    PAGE("style.css", style_css),
    PAGE("icon.svg", icon_svg),
    PAGE("app.js", app_js),
    PAGE("api.js", api_js),
    PAGE("permissions.js", permissions_js),
    PAGE("elements.js", elements_js),
    PAGE("text.js", text_js),
    PAGE("bytes.js", bytes_js),
    PAGE("pasted.js", pasted_js),
    PAGE("wire.js", wire_js),
    PAGE("schemas.js", schemas_js),
    PAGE("registration.js", registration_js),
    PAGE("comparison.js", comparison_js),
    PAGE("decoders.js", decoders_js),
    PAGE("overview.js", overview_js),
    PAGE("tiers.js", tiers_js),
    PAGE("topics.js", topics_js),
    PAGE("records.js", records_js),
    PAGE("details.js", details_js),
    PAGE("editors.js", editors_js),
    PAGE("encodings.js", encodings_js),
    PAGE("parts.js", parts_js),
    PAGE("pointer.js", pointer_js),
    PAGE("produce.js", produce_js),
    PAGE("samples.js", samples_js),
    PAGE("groups.js", groups_js),
    PAGE("queues.js", queues_js),
    PAGE("brokers.js", brokers_js),
    PAGE("mirrors.js", mirrors_js),
    PAGE("scrub.js", scrub_js),
    PAGE("traffic.js", traffic_js),
    PAGE("clients.js", clients_js),
    PAGE("balance.js", balance_js),
    PAGE("settings.js", settings_js),
    PAGE("acls.js", acls_js),
    PAGE("charts.js", charts_js),
    PAGE("export.js", export_js),
    PAGE("history.js", history_js),
    PAGE("icons.js", icons_js),
    PAGE("json.js", json_js),
    PAGE("lists.js", lists_js),
    PAGE("nodes.js", nodes_js),
    PAGE("quotas.js", quotas_js),
    PAGE("transactions.js", transactions_js),
    PAGE("users.js", users_js),
    PAGE("runbook.js", runbook_js),
    PAGE("runbook.md", runbook_md),
    {NULL, NULL, 0},
};

const struct dmq_console_page *dmq_console_pages(void) { return pages; }

struct dmq_console_page dmq_runbook(void) { return (struct dmq_console_page)PAGE("runbook.md", runbook_md); }
