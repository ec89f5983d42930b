/* SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>
#include <string.h>

#include "fuzz.h"
#include "novakmsctl/commands/app/entry_point.h"
#include "novakmsctl/commands/app/image.h"

static RC read_image(const uint8_t *data, size_t size, struct ctl_image *out) {
    struct status why = { 0 };
    FILE *in = fmemopen((void *)(uintptr_t)data, size, "rb");
    ASSERT(in != NULL);
    const struct rc rc = ctl_image_read(in, out, &why);
    (void)fclose(in);
    ASSERT((rc.err == E_OK) == (why.text[0] == '\0'));
    return rc;
}

/* The CRC would keep most inputs from the check of the command, so each is also read as a ramdisk. */
static void read_ramdisk(const uint8_t *data, size_t size) {
    struct ctl_entry_point entry = { 0 };
    struct status warning = { 0 };
    ctl_entry_point_begin_ramdisk(&entry);
    ctl_entry_point_read_ramdisk(&entry, (struct span){ data, size / 2 });
    ctl_entry_point_read_ramdisk(&entry, (struct span){ data + size / 2, size - size / 2 });
    ctl_entry_point_check(&entry, &warning);
    for (const char *at = warning.text; *at != '\0'; at++) {
        ASSERT(*at >= ' ' && *at <= '~');
    }
}

/* An input that is read never yields debug mode's zeros. An image file is not read once it is cut or changed. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct ctl_image image;
    if (size > 0) {
        read_ramdisk(data, size);
    }
    if (size == 0 || read_image(data, size, &image).err != E_OK) {
        return 0;
    }
    for (size_t i = 0; i < CTL_IMAGE_PCR_COUNT; i++) {
        ASSERT(!span_is_zero((struct span){ image.pcrs[i], CTL_PCR_BYTES }));
    }
    if (image.is_computed) {
        uint8_t *changed = malloc(size);
        ASSERT(changed != NULL);
        memcpy(changed, data, size);
        changed[size - 1] ^= 1;
        ASSERT(read_image(changed, size, &image).err != E_OK);
        ASSERT(read_image(data, size - 1, &image).err != E_OK);
        free(changed);
    }
    return 0;
}
