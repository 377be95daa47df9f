// Copies a command with one click.

document.addEventListener("click", async ({ target }) => {
    if (!target.matches(".copy")) return;
    const code = target.parentElement.querySelector("code");
    try {
        await navigator.clipboard.writeText(code.textContent);
    } catch {
        // Browsers offer that interface only over TLS and on localhost.
        getSelection().selectAllChildren(code);
        if (!document.execCommand("copy")) return;
        // A live page does not update selected text.
        getSelection().removeAllRanges();
    }
    target.dataset.copied = "";
    setTimeout(() => delete target.dataset.copied, 1500);
});
