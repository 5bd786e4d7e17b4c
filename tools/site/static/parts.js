// Folds each part of the sidebar, except the one that has the current page, so that all four are in view.
document.addEventListener("DOMContentLoaded", () => {
  for (const caption of document.querySelectorAll(".sidebar-tree > .caption")) {
    const pages = caption.nextElementSibling;
    const part = document.createElement("details");
    const summary = document.createElement("summary");
    summary.textContent = caption.textContent;
    part.open = pages.classList.contains("current");
    part.append(summary, pages);
    caption.replaceWith(part);
  }
});
