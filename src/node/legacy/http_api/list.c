/* SPDX-License-Identifier: Apache-2.0 */
/* GET /kms/data: lists all keys of an app. KmsService returns them in pages. One page is fetched
 * per loop iteration, so that a long list does not delay other requests. */
#include <stdlib.h>

#include "http_api/internal.h"

#define PAGE_COUNT 1000u
#define KEY_COUNT_MAX 100000u
/* The other limit is the size of the response, in which each key adds two quotes and a comma. */
#define KEY_FRAME_BYTES 3u
/* A key that no application uses. A list first reads it with proven absence, which shows that
 * this node misses no acknowledged write. */
#define NOBODYS_KEY "\xffnova/list"

/* Until the response is sent, a key occupies this many times its size. */
#define HELD_FACTOR 12u

struct page {
    struct page *next;
    size_t count;
    struct listed {
        struct span key;
        uint64_t hlc; /* When it was written. */
    } at[];
};

/* In the call's arena, as the pages are. */
struct http_api_list {
    struct page *pages;
    size_t count;
    size_t answer_bytes; /* A lower bound: escapes are not counted. */
    struct span token;   /* Of the next page. */
    bool is_queued;
    struct http_api_call *next; /* In the queue. */
};

/* ---- The queue ---- */

static void take_page(struct http_api_call *call, const ProtobufCMessage *answer);

void http_api_list_leave(struct http_api_call *call) {
    if (call->list == NULL || !call->list->is_queued) {
        return;
    }
    struct http_api_call **at = &call->api->listing;
    while (*at != call) {
        at = &(*at)->list->next;
    }
    *at = call->list->next;
    call->list->is_queued = false;
}

static void page_cb(uv_timer_t *timer) {
    struct http_api *api = timer->data;
    struct http_api_call *call = api->listing;
    if (call == NULL) {
        return;
    }
    http_api_list_leave(call);
    if (api->listing != NULL) {
        (void)uv_timer_start(timer, page_cb, 0, 0);
    }
    Novakms__V1__ListRequest *request = &call->request.list;
    novakms__v1__list_request__init(request);
    request->limit = PAGE_COUNT;
    request->page_token = platform_request_data(call->list->token);
    http_api_work_ask(call, "List", &request->base, take_page);
}

static void queue_up(struct http_api_call *call) {
    struct http_api_call **end = &call->api->listing;
    while (*end != NULL) {
        end = &(*end)->list->next;
    }
    *end = call;
    call->list->next = NULL;
    call->list->is_queued = true;
    (void)uv_timer_start(&call->api->lists, page_cb, 0, 0);
}

/* ---- The keys ---- */

static int compare_time(const void *a, const void *b) {
    uint64_t left = ((const struct listed *)a)->hlc;
    uint64_t right = ((const struct listed *)b)->hlc;
    return (left < right) - (left > right);
}

/* Responds with the keys, most recently written first. */
static void answer_list(struct http_api_call *call) {
    const struct http_api_list *list = call->list;
    struct listed *all = arena_take(&call->arena, (list->count + 1) * sizeof(*all));
    struct span *keys = arena_take(&call->arena, (list->count + 1) * sizeof(*keys));
    if (all == NULL || keys == NULL) {
        http_api_call_fail(call, PLATFORM_FAULT_NO_MEMORY, NULL);
        return;
    }
    size_t count = 0;
    for (const struct page *page = list->pages; page != NULL; page = page->next) {
        memcpy(all + count, page->at, page->count * sizeof(*all));
        count += page->count;
    }
    qsort(all, count, sizeof(*all), compare_time);
    for (size_t i = 0; i < count; i++) {
        keys[i] = all[i].key;
    }
    const struct http_api_result result = {
        .app_id = call->who.app_id,
        .keys = keys,
        .key_count = count,
    };
    http_api_work_answer(call, &result);
}

static bool copy(struct arena *arena, ProtobufCBinaryData from, struct span *out) {
    uint8_t *bytes = arena_take(arena, from.len);
    if (bytes == NULL) {
        return false;
    }
    *out = (struct span){ bytes, from.len };
    return span_copy((struct span){ from.data, from.len }, bytes, from.len).err == E_OK;
}

static enum platform_fault add_page(struct http_api_call *call,
                                    const Novakms__V1__ListResponse *response) {
    struct http_api_list *list = call->list;
    size_t bytes = sizeof(struct page) + response->n_entries * sizeof(struct listed);
    struct page *page = arena_take(&call->arena, bytes);
    if (page == NULL || !copy(&call->arena, response->next_page_token, &list->token)) {
        return PLATFORM_FAULT_NO_MEMORY;
    }
    *page = (struct page){ list->pages, response->n_entries };
    for (size_t i = 0; i < page->count; i++) {
        const Novakms__V1__ListEntry *entry = response->entries[i];
        page->at[i].hlc = entry->stamp == NULL ? 0 : entry->stamp->hlc;
        bytes += HELD_FACTOR * (entry->key.len + KEY_FRAME_BYTES);
        list->answer_bytes += entry->key.len + KEY_FRAME_BYTES;
        if (!copy(&call->arena, entry->key, &page->at[i].key)) {
            return PLATFORM_FAULT_NO_MEMORY;
        }
    }
    list->pages = page;
    list->count += page->count;
    if (list->count > KEY_COUNT_MAX || list->answer_bytes > ODYN_POOL_TEXT_BYTES_MAX) {
        return PLATFORM_FAULT_TOO_LARGE;
    }
    bytes += page->count * (sizeof(struct listed) + sizeof(struct span)); /* For sorting. */
    return http_api_callers_reserve(call, bytes) ? PLATFORM_FINE : PLATFORM_FAULT_BUSY;
}

static void take_page(struct http_api_call *call, const ProtobufCMessage *answer) {
    enum platform_fault fault = add_page(call, (const void *)answer);
    if (fault != PLATFORM_FINE) {
        http_api_call_fail(call, fault, NULL);
    } else if (call->list->token.len > 0) {
        queue_up(call);
    } else {
        answer_list(call);
    }
}

static void take_proof(struct http_api_call *call, const ProtobufCMessage *answer) {
    (void)answer; /* NULL, unless an application did store a value under that key. */
    queue_up(call);
}

void http_api_list(struct http_api_call *call) {
    Novakms__V1__GetRequest *request = &call->request.get;
    call->list = arena_take(&call->arena, sizeof(*call->list));
    if (call->list == NULL) {
        http_api_call_fail(call, PLATFORM_FAULT_NO_MEMORY, NULL);
        return;
    }
    *call->list = (struct http_api_list){ 0 };
    novakms__v1__get_request__init(request);
    request->key = platform_request_data(SPAN_LIT(NOBODYS_KEY));
    request->proven_absence = true;
    http_api_work_ask(call, "Get", &request->base, take_proof);
}
